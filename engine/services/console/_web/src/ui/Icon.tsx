const circle = 'M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0'

/** Outlines on a grid of 24 by 24. */
const paths = {
  overview: 'M3 12h4l3-7 4 14 3-7h4',
  nodes: 'M4 4h16v7H4zM4 13h16v7H4zM7.5 7.5h.01M7.5 16.5h.01',
  sites: `${circle}M3 12h18M12 3c-5 5-5 13 0 18M12 3c5 5 5 13 0 18`,
  topics: 'M12 3l9 4.5-9 4.5-9-4.5zM3 12l9 4.5 9-4.5M3 16.5l9 4.5 9-4.5',
  groups: 'M3 12h6M9 12c4 0 3-7 8-7M9 12h8M9 12c4 0 3 7 8 7M20.5 5h.01M20.5 12h.01M20.5 19h.01',
  transactions: 'M4 8h15l-4-4M20 16H5l4 4',
  transforms: 'M4 5h16l-6 7.5V19l-4-2v-4.5z',
  connectors: 'M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4',
  schemas: 'M9 4C4 4 9 12 4 12c5 0 0 8 5 8M15 4c5 0 0 8 5 8-5 0 0 8-5 8',
  mqtt: 'M5 4a15 15 0 0 1 15 15M5 11a8 8 0 0 1 8 8M5.5 18.5h.01',
  znodes: 'M4 3h7v5H4zM14 10h6v4h-6zM14 17h6v4h-6zM7.5 8v11H14M7.5 12H14',
  users: 'M8 8a4 4 0 1 0 8 0a4 4 0 1 0-8 0M4.5 20.5c1-7 14-7 15 0',
  shield: 'M12 3l8 3v6c0 4.5-3.5 7.5-8 9-4.5-1.5-8-4.5-8-9V6z',
  lock: 'M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3',
  gauge: 'M5 19a9 9 0 1 1 14 0M12 14l4-5',
  code: 'M8 7l-5 5 5 5M16 7l5 5-5 5',
  sliders: 'M4 7h9M17 7h3M4 17h3M11 17h9M13 4.5h4v5h-4zM7 14.5h4v5H7z',
  chip: 'M6 6h12v12H6zM10 3v3M14 3v3M10 18v3M14 18v3M3 10h3M3 14h3M18 10h3M18 14h3',
  bell: 'M6 16v-5a6 6 0 0 1 12 0v5l2 2H4zM10 21h4',
  file: 'M6 3h8l4 4v14H6zM14 3v4h4M9 12h6M9 16h6',
  plus: 'M12 5v14M5 12h14',
  trash: 'M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13',
  edit: 'M4 20l1-5L16 4l4 4L9 19zM13.5 6.5l4 4',
  download: 'M12 4v11M7 10.5l5 5 5-5M5 20h14',
  upload: 'M12 16V5M7 9.5l5-5 5 5M5 20h14',
  refresh: 'M19.5 9A8 8 0 1 0 20 13M20 4v5h-5',
  search: 'M4 11a7 7 0 1 0 14 0a7 7 0 1 0-14 0M16 16l4.5 4.5',
  play: 'M7 5l12 7-12 7z',
  pause: 'M8.5 5v14M15.5 5v14',
  stop: 'M6 6h12v12H6z',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  check: 'M5 12.5l4.5 4.5L19 7',
  close: 'M6 6l12 12M18 6L6 18',
  left: 'M14.5 6l-6 6 6 6',
  right: 'M9.5 6l6 6-6 6',
  down: 'M6 9.5l6 6 6-6',
  up: 'M6 14.5l6-6 6 6',
  alert: 'M12 4l9.5 16h-19zM12 10.5v4M12 17.25h.01',
  info: `${circle}M12 11v5M12 8h.01`,
  ok: `${circle}M8 12.5l3 3 5-6`,
  chart: 'M4 4v16h16M8 15l3.5-5 3 3L19 7',
  key: 'M4 16a4 4 0 1 0 8 0a4 4 0 1 0-8 0M11 13l9-9M16.5 7.5l3 3',
  more: 'M4.5 12a.8.8 0 1 0 0-.01M11.2 12a.8.8 0 1 0 0-.01M17.9 12a.8.8 0 1 0 0-.01',
  menu: 'M4 7h16M4 12h16M4 17h16',
  moon: 'M20 14.5A8.5 8.5 0 1 1 9.5 4 7 7 0 0 0 20 14.5z',
  sun: 'M8 12a4 4 0 1 0 8 0a4 4 0 1 0-8 0M12 3v1M12 20v1M3 12h1M20 12h1M5.6 5.6l.7.7M17.7 17.7l.7.7M5.6 18.4l.7-.7M17.7 6.3l.7-.7',
  logout: 'M10 4H5v16h5M10 12h10M16 8l4 4-4 4',
}

export type IconName = keyof typeof paths

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  )
}
