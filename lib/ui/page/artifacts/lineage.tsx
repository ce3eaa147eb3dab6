/** The lineage of a version as a picture. Nodes are HTML over an SVG of the edges, to hold real links. */
import type { JSX } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { layoutOf, NODE } from '../../artifacts/core-layout.ts'
import type { Graph, GraphNode } from '../../artifacts/types.ts'
import { count } from '../words.ts'
import { ArtifactLink, RunLink } from './links.tsx'
import { Section } from './tables.tsx'

const px = (pixels: number): string => `${pixels}px`

export function Lineage(graph: Graph): JSX.Element {
  const { width, height, corners, paths } = layoutOf(graph)
  const frame = useRef<HTMLDivElement>(null)
  useEffect(() => {
    const box = frame.current!
    box.scrollLeft = corners[0]!.x + (NODE.width - box.clientWidth) / 2
  }, [])
  // The keyboard and screen readers go through the nodes from left to right.
  const placed = graph.nodes.map((node, i) => ({ node, isOpen: i === 0, ...corners[i]! }))
    .sort((a, b) => a.x - b.x || a.y - b.y)
  const note = graph.isCut
    ? <>showing the nearest and newest versions; <code>rankzero artifacts lineage</code> lists all</>
    : graph.edges.length === 0
      && <>no lineage recorded; declare a run's inputs with <code>run.use</code></>
  return (
    <Section title="Lineage" note={note}>
      <div class="chart scrolls" ref={frame}>
        <div class="lineage" style={{ width: px(width), height: px(height) }}>
          <svg width={width} height={height} aria-hidden="true">
            <marker id="arrow" markerWidth="6" markerHeight="6" refX="6" refY="3">
              <polygon points="0,0 6,3 0,6" />
            </marker>
            {paths.map((path) => <path key={path} d={path} marker-end="url(#arrow)" />)}
          </svg>
          {placed.map(({ node, isOpen, x, y }) => (
            <div
              key={node.id} class="node" data-kind={node.kind} aria-current={isOpen} title={node.id}
              style={{ left: px(x), top: px(y), width: px(NODE.width), height: px(NODE.height) }}
            >
              <NodeText {...node} />
            </div>
          ))}
        </div>
      </div>
    </Section>
  )
}

function NodeText({ id, kind, type, run, folded }: GraphNode): JSX.Element {
  if (run === null) return <><small>external</small><b>{id}</b></>
  if (kind === 'run') return <><small>used by run</small><b><RunLink run={run} /></b></>
  return (
    <>
      <small>
        {type}{kind === 'removed' && ', removed'}{folded > 0 && ` · +${count(folded)} older`}
      </small>
      <b>{kind === 'removed' ? id : <ArtifactLink to={id} />}</b>
      <small>run <RunLink run={run} /></small>
    </>
  )
}
