// A chart over time, with its table. Shapes are placed in percent, so the text keeps its size at any width.

import { h, svg } from "../lib/dom.js";
import { count, size } from "../lib/format.js";
import { card } from "./layout.js";
import { table } from "./table.js";

/** @typedef {{label: string, tick: string, values: number[] | null}} Point has one value for each series, if known */
/**
 * @typedef {object} Plan
 * @property {string} title
 * @property {string[]} series the names of up to four stacked series
 * @property {number[]} [looks] the colour and pattern of each series, by default 0, 1, 2 and 3
 * @property {Point[]} points
 * @property {"bytes" | "count" | "milliseconds"} unit
 * @property {"bars" | "level" | "nested"} shape nested bars are not stacked: each value includes the one before it
 */

/** Each series has its own pattern on a tile of 6 by 6 pixels: plain, striped, dotted, ruled. */
const PATTERNS = ["", "M-1 7l8-8M-1 1l2-2M5 7l2-2", "M2.7 3h.6", "M3 0v6"];
/** A narrow chart shows every second tick. */
const TICKS_MAX = 8;
const COMPACT = new Intl.NumberFormat("en", { notation: "compact" });

let lastId = 0;

/**
 * Makes a card with a chart below its main figure.
 * @param {{figure: string, note: string, actions?: import("../lib/dom.js").Child}} head
 * @param {Plan} plan
 */
export function chartCard({ figure, note, actions }, plan) {
  const text = h("span", { class: "key-figure" }, h("strong", {}, figure), ` ${note}`);
  return card({ title: plan.title, text, actions }, chart(plan));
}

/**
 * Returns "0.4 ms", "25 ms" or "1.5 s", and a dash if no request was measured.
 * @param {number | undefined} milliseconds
 */
export function latency(milliseconds) {
  if (milliseconds === undefined) return "–";
  const [value, unit] = milliseconds < 1000 ? [milliseconds, "ms"] : [milliseconds / 1000, "s"];
  return `${count(Number(value.toFixed(value < 10 ? 1 : 0)))} ${unit}`;
}

/** @param {Plan} plan */
function chart(plan) {
  const ids = plan.series.map(() => `pattern-${++lastId}`);
  const marks = scale(Math.max(...plan.points.map(({ values }) => total(stacked(values, plan.shape)))), plan.unit);
  const picture = svg(
    "svg",
    { class: "chart-plot", role: "img", "aria-label": `Chart of ${plan.title}. Its table follows.` },
    svg(
      "defs",
      {},
      ids.map((id, at) => pattern(id, plan.looks?.[at] ?? at)),
    ),
    grid(marks, plan.unit),
    gaps(plan.points),
    plan.points.map((_, index) => column(plan, { index, ids, top: marks[marks.length - 1] })),
  );
  const details = h("details", {}, h("summary", {}, "Show as a table"), tableOf(plan));
  const hasNarrowGap = [...picture.querySelectorAll(".chart-gap")].some((gap) => gap.textContent === "?");
  const hint = hasNarrowGap && h("p", { class: "hint" }, "Areas with “?” have no records.");
  return h("div", { class: "chart" }, ids.length > 1 && legend(plan, ids), picture, hint, details);
}

/**
 * Returns round values for the grid lines, from zero up to at least `greatest`.
 * @param {number} greatest
 * @param {Plan["unit"]} unit
 */
function scale(greatest, unit) {
  const least = Math.max(greatest / 4, 1);
  const power = 10 ** Math.floor(Math.log10(least));
  const decimal = power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10);
  const step = unit === "bytes" ? 2 ** Math.ceil(Math.log2(least)) : decimal;
  return Array.from({ length: Math.max(Math.ceil(greatest / step), 1) + 1 }, (_, index) => index * step);
}

/**
 * @param {number[]} marks
 * @param {Plan["unit"]} unit
 */
function grid(marks, unit) {
  return marks.map((value, index) => {
    const y = percent(1 - index / (marks.length - 1));
    const text = unit === "count" ? COMPACT.format(value) : format(value, unit).replace(".0", "");
    const label = svg("text", { x: -8, y, dy: "0.35em", "text-anchor": "end" }, text);
    return [svg("line", { x2: "100%", y1: y, y2: y }), label];
  });
}

/**
 * @param {Plan} plan
 * @param {{index: number, ids: string[], top: number}} place
 */
function column({ points, series, unit, shape }, { index, ids, top }) {
  const { label, tick, values } = points[index];
  const width = shape === "level" ? 1 : Math.min(0.7, points.length / 12);
  const parts = stacked(values, shape)?.map((value, at, all) => {
    const y = percent(1 - total(all.slice(0, at + 1)) / top);
    const box = { x: percent((1 - width) / 2), y, width: percent(width), height: percent(value / top) };
    if (shape !== "level") return svg("rect", { ...box, fill: `url(#${ids[at]})` });
    return svg("g", { class: "chart-level" }, svg("rect", box), svg("line", { x2: "100%", y1: y, y2: y }));
  });
  const ticksAfter = (points.length - 1 - index) / Math.ceil(points.length / TICKS_MAX);
  const foot = { x: "50%", y: "100%", "text-anchor": "middle" };
  const figures = series.map((name, at) => `${name}: ${format(values?.[at], unit)}`);
  return svg(
    "svg",
    { x: percent(index / points.length), width: percent(1 / points.length) },
    svg("title", {}, [label, ...figures].join(" · ")),
    svg("rect", { class: "chart-column", width: "100%", height: "100%" }),
    parts,
    Number.isInteger(ticksAfter) &&
      svg("text", { ...foot, dy: 20, class: ticksAfter % 2 === 1 && "chart-minor" }, tick),
  );
}

/**
 * Covers each run of unknown points, so that nobody reads it as zero.
 * @param {Point[]} points
 */
function gaps(points) {
  return points.map(({ values }, first) => {
    if (values || points[first - 1]?.values === null) return null;
    const end = points.findIndex((point, at) => at > first && point.values);
    const share = ((end < 0 ? points.length : end) - first) / points.length;
    return svg(
      "svg",
      { class: "chart-gap", x: percent(first / points.length), width: percent(share) },
      svg("rect", { width: "100%", height: "100%" }),
      svg("text", { x: "50%", y: "50%", dy: "0.35em", "text-anchor": "middle" }, share > 0.35 ? "No records" : "?"),
    );
  });
}

/**
 * @param {string} id
 * @param {number} index
 */
function pattern(id, index) {
  const tile = { width: 6, height: 6 };
  const attributes = { id, ...tile, patternUnits: "userSpaceOnUse", class: `series-${index}` };
  return svg("pattern", attributes, svg("rect", tile), svg("path", { d: PATTERNS[index] }));
}

/**
 * @param {Plan} plan
 * @param {string[]} ids
 */
function legend({ series }, ids) {
  const square = { width: 14, height: 14 };
  const entries = series.map((name, at) => {
    const sample = svg("rect", { ...square, rx: 3, fill: `url(#${ids[at]})` });
    return h("span", { class: "row" }, svg("svg", { ...square, "aria-hidden": "true" }, sample), name);
  });
  return h("div", { class: "row hint chart-legend" }, entries);
}

/** @param {Plan} plan */
function tableOf({ title, series, points, unit }) {
  /** @type {import("./table.js").Column<Point>[]} */
  const columns = series.map((name, at) => ({
    title: name,
    kind: "number",
    cell: ({ values }) => format(values?.[at], unit),
  }));
  return table(title, points, [{ title: "Time", cell: ({ label }) => label }, ...columns]);
}

/**
 * @param {number | undefined} value
 * @param {Plan["unit"]} unit
 */
function format(value, unit) {
  return { bytes: size, count, milliseconds: latency }[unit](value);
}

/**
 * Returns the heights of the parts of a column.
 * @param {number[] | null} values
 * @param {Plan["shape"]} shape
 */
function stacked(values, shape) {
  return values && shape === "nested" ? values.map((value, at) => value - (values[at - 1] ?? 0)) : values;
}

/** @param {number[] | null} values */
function total(values) {
  return (values ?? []).reduce((sum, value) => sum + value, 0);
}

/** @param {number} share */
function percent(share) {
  return `${(100 * share).toFixed(6)}%`;
}
