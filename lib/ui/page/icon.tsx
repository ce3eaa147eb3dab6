import type { JSX } from 'preact'

const EYE = 'M1.5 8C3 5 5.3 3.5 8 3.5S13 5 14.5 8C13 11 10.7 12.5 8 12.5S3 11 1.5 8Z'
/** Outlines on a 16 × 16 grid. */
const PATHS = {
  eye: `${EYE}M6 8a2 2 0 1 0 4 0a2 2 0 1 0-4 0`,
  eyeOff: `${EYE}M2.5 13.5l11-11`,
  bookmark: 'M4 2.5h8v11l-4-3-4 3Z',
  down: 'M4.5 6.5L8 10l3.5-3.5',
  flag: 'M3.5 14V2.5h9l-2 3.25 2 3.25h-9',
  link: 'M6.5 9.5l3-3M7 4.5l1-1a3.2 3.2 0 0 1 4.5 4.5l-1 1M9 11.5l-1 1A3.2 3.2 0 0 1 3.5 8l1-1',
  trash: 'M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.5 9h7l.5-9',
  chevron: 'M6 4l4 4-4 4',
  close: 'M4 4l8 8M12 4l-8 8',
  download: 'M8 2.5v8M4.5 7L8 10.5 11.5 7M3 13.5h10',
  expand: 'M9.5 2.5h4v4M13.5 2.5l-4 4M6.5 13.5h-4v-4M2.5 13.5l4-4',
  help: 'M1.5 8a6.5 6.5 0 1 0 13 0a6.5 6.5 0 1 0-13 0M6.2 6.4A1.8 1.8 0 1 1 8 8.2V9M8 11.3v.1',
  more:
    'M2.5 8a.6.6 0 1 0 1.2 0a.6.6 0 1 0-1.2 0M7.4 8a.6.6 0 1 0 1.2 0a.6.6 0 1 0-1.2 0' +
    'M12.3 8a.6.6 0 1 0 1.2 0a.6.6 0 1 0-1.2 0',
  pin: 'M5.5 2h5M6.5 2v4L4 9.5h8L9.5 6V2M8 9.5V14',
  sidebar: 'M2 3h12v10H2ZM6 3v10',
}

/** A decorative icon. Its button needs an `aria-label`. */
export function Icon({ name }: { name: keyof typeof PATHS }): JSX.Element {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  )
}
