/** The files of one name at one step: runs and ranks side by side. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { isLinePlot, NO_STEP, stemOf, type MediaCard, type MediaFile } from '../../model/core-media.ts'
import { colourOfRun } from '../run-colours.ts'
import { labelWithin, MiddleCut, nameOfRun } from '../run-name.tsx'
import { useWidth } from '../sweep/parts.tsx'
import type { StepLabels } from '../step/labels.tsx'
import { client, runs } from '../store.ts'
import { count } from '../words.ts'
import { DownloadLink, Picture } from './picture.tsx'
import { SharedPlot } from './shared-plot.tsx'
import { LoggedTable } from './table.tsx'

function originOf(run: string, file: MediaFile, labels: StepLabels): string[] {
  const { step, rank, ranks } = file
  const parts = step === NO_STEP ? [] : [labels.text({ run, step })]
  if (file.parts) parts.push(`${count(file.parts.reduce((sum, one) => sum + one.ranks, 0))} ranks`)
  else if (ranks > 1) parts.push(`same on ${count(ranks)} ranks`)
  else if (rank > 0 || (runs.value.get(run)?.ranks ?? 1) > 1) parts.push(`rank ${rank}`)
  return parts
}

function Video({ url, label }: { url: string; label: string }): JSX.Element {
  const [isBroken, setBroken] = useState(false)
  if (!isBroken) {
    return (
      <video src={url} controls loop preload="metadata" aria-label={label} onError={() => setBroken(true)} />
    )
  }
  return (
    <p class="media-absent">
      The file is missing, or this browser cannot play its codec. Encode MP4 with H.264, or download the file.
    </p>
  )
}

function Content({ run, file, label }: { run: string; file: MediaFile; label: string }): JSX.Element {
  const isGif = file.kind === 'video' && /\.gif$/i.test(file.name)
  if (file.kind === 'image' || isGif) return <Picture run={run} file={file} label={label} />
  if (file.kind === 'table') return <LoggedTable run={run} file={file} />
  const url = client.assetUrl(run, file.sha256)
  if (file.kind === 'video') return <Video key={url} url={url} label={label} />
  if (file.kind === 'audio') return <audio src={url} controls preload="none" aria-label={label} />
  // A new frame for each file: changing `src` would add an entry to the browser's history.
  return <iframe key={url} src={url} title={label} sandbox="allow-scripts" loading="lazy" />
}

type TileProps = MediaCard['tiles'][number] & { namesRun: boolean; labels: StepLabels }

function Tile({ run, file, namesRun, labels }: TileProps): JSX.Element {
  const origin = file === null ? [] : originOf(run, file, labels)
  const label = [stemOf(file?.name ?? ''), ...(namesRun ? [nameOfRun(run)] : []), ...origin].join(' · ')
  return (
    <figure class="tile" data-run={run}>
      {namesRun && <TileRun run={run} />}
      {file === null ? (
        <p class="media-absent">Nothing up to this step</p>
      ) : (
        <Content run={run} file={file} label={label} />
      )}
      <figcaption>
        {file?.caption !== undefined && (
          <p class="caption" title={file.caption}>
            {file.caption}
          </p>
        )}
        <small>{origin.join(' · ')}</small>
        {(file?.kind === 'audio' || file?.kind === 'video') && <DownloadLink run={run} file={file} />}
        {file?.kind === 'html' && (
          <a href={client.assetUrl(run, file.sha256)} target="_blank" aria-label={`Open ${label}`}>
            Open
          </a>
        )}
      </figcaption>
    </figure>
  )
}

export function Card(props: { card: MediaCard; namesRuns: boolean; labels: StepLabels }): JSX.Element {
  const { card, namesRuns, labels } = props
  const kind = card.tiles.some(({ file }) => file?.plot) ? 'plot' : card.kind
  const canShare = namesRuns && kind === 'plot' && card.tiles.every(({ file }) => !file || isLinePlot(file))
  const [isSplit, setSplit] = useState(false)
  return (
    <article class={`card media-card of-${kind}`} aria-label={stemOf(card.name)}>
      <h3 title={card.name}>
        <span class="ellipsis">{stemOf(card.name)}</span>
      </h3>
      {canShare && (
        <button type="button" class="quiet" aria-pressed={isSplit} onClick={() => setSplit(!isSplit)}>
          Side by side
        </button>
      )}
      {canShare && !isSplit ? (
        <SharedPlot card={card} namesRuns />
      ) : (
        <div class="tiles">
          {card.tiles.map(({ run, file }, at) => (
            <Tile key={at} run={run} file={file} namesRun={namesRuns} labels={labels} />
          ))}
        </div>
      )}
    </article>
  )
}

const SWATCH_PX = 20

function TileRun({ run }: { run: string }): JSX.Element {
  const [box, width] = useWidth()
  return (
    <div class="tile-run" title={nameOfRun(run)} ref={box}>
      <span class="colour" style={{ background: colourOfRun(run) }} />
      <MiddleCut text={labelWithin(run, width - SWATCH_PX, '12px')} />
    </div>
  )
}
