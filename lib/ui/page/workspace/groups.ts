import { computed } from '@preact/signals'
import { groupRuns } from '../../model/core-groups.ts'
import { withGroupStyles } from '../../model/core-report.ts'
import { styleOfGroup } from '../run-colours.ts'
import { labelBy } from '../run-name.tsx'
import { filteredRuns, groupBy, projectRuns, visibleRuns } from '../store.ts'
import { report } from '../views/report.ts'

const unfiltered = computed(() => groupRuns(projectRuns.value, groupBy.value))

/** The groups of the listed runs; empty without grouping. Hiding or filtering runs changes no color. */
export const listedGroups = computed(() =>
  withGroupStyles(
    groupRuns(filteredRuns.value, groupBy.value, labelBy.value),
    report.value,
    groupBy.value,
    unfiltered.value,
  ).map((group) => ({ ...group, ...styleOfGroup(group.style) })),
)

export const visibleIds = computed(() => new Set(visibleRuns.value.map(({ id }) => id)))

/** The same groups with only their visible runs. Empty ones stay, since a chart keys groups by index. */
export const visibleGroups = computed(() =>
  listedGroups.value.map((group) => ({
    ...group,
    runs: group.runs.filter(({ id }) => visibleIds.value.has(id)),
  })),
)
