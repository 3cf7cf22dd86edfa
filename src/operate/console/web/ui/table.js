// A table of rows that are all in memory. On a narrow screen each row becomes a block of labelled values.

import { fill, h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { button } from "./button.js";

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => import("../lib/dom.js").Child} cell
 * @property {"number" | "short" | "actions"} [kind] these never wrap
 */

const PAGE_ROWS = 100;

/** @type {WeakMap<Element, {label: string, first: () => number, turn: (step: number) => void}>} by table body */
const pagers = new WeakMap();

/**
 * Makes a table that shows 100 rows at a time. `cell` runs only for the shown rows.
 * @template Row
 * @param {string} label
 * @param {Row[]} rows
 * @param {Column<Row>[]} columns
 */
export function table(label, rows, columns) {
  const titles = columns.map(({ title, kind }) =>
    h("th", { scope: "col", class: kind }, h("span", { class: kind === "actions" && "visually-hidden" }, title)),
  );
  const cells = (/** @type {Row} */ row) =>
    columns.map(({ title, kind, cell }) => h("td", { class: kind, "data-title": title }, h("div", {}, cell(row))));
  const [body, range] = [h("tbody"), h("span", { role: "status", class: "muted" })];
  let first = 0;
  const turn = (/** @type {number} */ step) => {
    first = Math.max(0, Math.min(first + step, (Math.ceil(rows.length / PAGE_ROWS) - 1) * PAGE_ROWS));
    const shown = rows.slice(first, first + PAGE_ROWS).map((row) => h("tr", {}, cells(row)));
    fill(body, shown);
    fill(range, `${count(first + 1)} to ${count(first + shown.length)} of ${count(rows.length)}`);
  };
  turn(0);
  pagers.set(body, { label, first: () => first, turn });
  const pager = [range, button("Previous", () => turn(-PAGE_ROWS)), button("Next", () => turn(PAGE_ROWS))];
  return h(
    "div",
    { class: "table" },
    h("table", { "aria-label": label }, h("thead", {}, h("tr", {}, titles)), body),
    rows.length > PAGE_ROWS && h("div", { class: "row pager" }, pager),
  );
}

/**
 * Turns each table in `next` to the page that the table with the same label shows in `before`.
 * @param {Element} before
 * @param {Element} next
 */
export function keepPages(before, next) {
  const [old, fresh] = [before, next].map((area) =>
    [...area.querySelectorAll("tbody")].flatMap((body) => pagers.get(body) ?? []),
  );
  for (const { label, first, turn } of fresh) {
    const wanted = old.find((pager) => pager.label === label)?.first();
    if (wanted) turn(wanted - first());
  }
}
