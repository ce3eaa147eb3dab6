/** The options that select runs, shared by `rankzero runs` and the command behind `rankzero.runs()`. */
import type { Command } from 'commander'
import { limitOf, type RunQuery } from '../../reader/core-run-query.ts'

export interface QueryFlags {
  filter?: string
  sort?: string
  limit?: string
  archived?: true
}

const both = (filter: string, earlier = ''): string =>
  filter.trim() && earlier.trim() ? `(${earlier}) and (${filter})` : earlier + filter

export const withQueryOptions = (command: Command): Command =>
  command
    .option(
      '--filter <FILTER>',
      "List only matching runs, for example 'lr=3e-3 val/acc>0.9 tag:baseline'; if repeated, all must match",
      both,
    )
    .option('--sort <NAME>', 'Sort by a hyperparameter, metric or field; -NAME puts the highest first')
    .option('--limit <N>', 'List only the first N runs, after sorting')
    .option('--archived', 'Include archived runs')

/** @throws RankzeroError `USAGE` if the limit is invalid. */
export const queryOf = ({ filter, sort, limit, archived }: QueryFlags): RunQuery => ({
  filter,
  sort,
  limit: limitOf(limit),
  archived,
})
