// Line icons on a grid of 20 by 20. An icon only decorates: its meaning also stands in text or in a label.

import { svg } from "../lib/dom.js";

const RING = "M10 2.5a7.5 7.5 0 1 0 0 15a7.5 7.5 0 0 0 0-15";
const SHEET = "M5 2.5h6.5l4 4v11h-10.5zM11.5 2.5v4h4";
const PATHS = {
  bucket: "M3 5c0-3 14-3 14 0s-14 3-14 0l2 11c.5 2 9.5 2 10 0l2-11",
  folder: "M2.5 4.5h5l2 2h8v9.5h-15z",
  file: SHEET,
  text: `${SHEET}M7.8 10.5h5M7.8 13.8h5`,
  pdf: `${SHEET}M8.3 15v-5.5h2a1.7 1.7 0 0 1 0 3.4h-2`,
  audio: "M7.5 14.5v-10l8.5-1.5v10M7.5 14.5a2 2 0 1 1-4 0a2 2 0 0 1 4 0M16 13a2 2 0 1 1-4 0a2 2 0 0 1 4 0",
  video: "M2.5 4.5h15v11h-15zM8.5 7.5l4 2.5l-4 2.5z",
  archive: "M2.5 3.5h15v4h-15zM4 7.5v9h12v-9M8 10.5h4",
  image: "M3 3.5h14v13h-14zM3 14l4.5-4.5l4 4l2-2l3.5 3.5M13 7v.1",
  table: "M3 3.5h14v13h-14zM3 8h14M3 12.2h14M8 3.5v13",
  grid: "M3 3h5.5v5.5h-5.5zM11.5 3h5.5v5.5h-5.5zM3 11.5h5.5v5.5h-5.5zM11.5 11.5h5.5v5.5h-5.5z",
  list: "M3 5h14M3 10h14M3 15h14",
  tag: "M3 3h7l7.5 7.5l-7 7l-7.5-7.5zM6.5 6.5v.1",
  move: "M3 10h13M11.5 5.5l4.5 4.5l-4.5 4.5",
  plug: "M7 2.5v4M13 2.5v4M4.5 6.5h11v3a5.5 5.5 0 0 1-11 0zM10 15v2.5",
  pulse: "M2 10.5h3.5l2.5-6.5l4 12l2.5-5.5h3.5",
  left: "M12.5 5l-5 5l5 5",
  right: "M7.5 5l5 5l-5 5",
  key: "M6.5 10a3.5 3.5 0 1 0 0 7a3.5 3.5 0 0 0 0-7M9 11l7.5-7.5M14 6l2.5 2.5",
  user: "M10 3a3.2 3.2 0 1 0 0 6.4a3.2 3.2 0 0 0 0-6.4M3.5 17c.5-6.5 12.5-6.5 13 0",
  cluster: "M3 3.5h14v5.5h-14zM3 11h14v5.5h-14zM6 6.2h.1M6 13.8h.1",
  chart: "M3 3v14h14M7 13.5v-3.5M11 13.5v-8M15 13.5v-5.5",
  upload: "M10 13v-10M6 7l4-4l4 4M3.5 13v4h13v-4",
  download: "M10 3v10M6 9l4 4l4-4M3.5 13v4h13v-4",
  link: "M8 12l4-4M9 5.5l1.5-1.5a3.8 3.8 0 0 1 5.5 5.5l-1.5 1.5M11 14.5l-1.5 1.5a3.8 3.8 0 0 1-5.5-5.5l1.5-1.5",
  copy: "M7 7h10v10h-10zM3.5 13v-9.5h9.5",
  edit: "M3 17l1-4l10-10l3 3l-10 10zM12 5l3 3",
  trash: "M3.5 5.5h13M8 5.5v-2.5h4v2.5M5 5.5l1 11.5h8l1-11.5",
  plus: "M10 4v12M4 10h12",
  close: "M5 5l10 10M15 5l-10 10",
  search: "M9 3.5a5.5 5.5 0 1 0 0 11a5.5 5.5 0 0 0 0-11M13 13l4 4",
  refresh: "M16.5 10a6.5 6.5 0 1 1-2-4.7l2 1.7M16.5 3v4h-4",
  pause: "M7 4v12M13 4v12",
  play: "M6 4l10 6l-10 6z",
  up: "M5 12.5l5-5l5 5",
  down: "M5 7.5l5 5l5-5",
  lock: "M4.5 9h11v8h-11zM7 9v-3a3 3 0 0 1 6 0v3",
  leave: "M8 3.5h-4.5v13h4.5M8 10h9M13.5 6.5l3.5 3.5l-3.5 3.5",
  globe: `${RING}M2.5 10h15M10 2.5c-4.5 4-4.5 11 0 15c4.5-4 4.5-11 0-15`,
  clock: `${RING}M10 6v4l3 2`,
  good: `${RING}M6.8 10.2l2.2 2.2l4.2-4.6`,
  info: `${RING}M10 9.5v4M10 6.5v.1`,
  bad: `${RING}M7.5 7.5l5 5M12.5 7.5l-5 5`,
  warning: "M10 3l8 13.5h-16zM10 8v4M10 14.2v.1",
};

/** @typedef {keyof typeof PATHS} IconName */

/** @param {IconName} name */
export function icon(name) {
  return svg("svg", { class: "icon", viewBox: "0 0 20 20", "aria-hidden": "true" }, svg("path", { d: PATHS[name] }));
}
