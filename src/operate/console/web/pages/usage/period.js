// The period of a report: the last `day`, `month` or `year`, or one of the calendar, such as `2026-11`. All is UTC.

/** @typedef {"day" | "month" | "year"} Span */
/** @typedef {Span | "hour"} Unit */
/** @typedef {{span: Span, start: Date | null}} Period without a start, it ends with the present hour */

/** The characters of an ISO time that name each unit. */
const LENGTHS = { year: 4, month: 7, day: 10, hour: 13 };
/** @type {Record<Span, {label: string, step: Unit, steps: number}>} */
export const SPANS = {
  day: { label: "Day", step: "hour", steps: 24 },
  month: { label: "Month", step: "day", steps: 30 },
  year: { label: "Year", step: "month", steps: 12 },
};
/** @type {Record<Unit, Record<"label" | "tick", Intl.DateTimeFormatOptions>>} */
const FORMATS = {
  hour: { label: { dateStyle: "medium", timeStyle: "short" }, tick: { timeStyle: "short" } },
  day: { label: { dateStyle: "medium" }, tick: { day: "numeric", month: "short" } },
  month: { label: { month: "long", year: "numeric" }, tick: { month: "short" } },
  year: { label: { year: "numeric" }, tick: { year: "numeric" } },
};

/**
 * @param {string} text
 * @returns {Period | null}
 */
export function parsePeriod(text) {
  if (text === "day" || text === "month" || text === "year") return { span: text, start: null };
  const start = new Date(text);
  if (!/^2\d{3}(-\d\d){0,2}$/.test(text) || !start.toJSON()?.startsWith(text)) return null;
  return { span: /** @type {Span[]} */ (["year", "month", "day"])[text.split("-").length - 1], start };
}

/** @param {Period} period */
export function periodName({ span, start }) {
  return start ? format(start, FORMATS[span].label) : `Last ${SPANS[span].steps} ${SPANS[span].step}s`;
}

/**
 * Returns the name in the URL of an earlier or later period, or null if that period has not begun.
 * @param {Period} period
 * @param {number} distance
 */
export function neighbour({ span, start }, distance) {
  const other = shift(start ?? new Date(), span, distance);
  return other > new Date() ? null : prefixOf(other.toJSON(), span);
}

/**
 * Divides a period into its hours, days or months, up to the present one.
 * @param {Period} period
 * @param {Date} now
 */
export function stepsOf({ span, start }, now) {
  const { step, steps } = SPANS[span];
  const end = start ? shift(start, span, 1) : shift(now, step, 1);
  const list = [];
  for (let at = start ?? shift(end, step, -steps); at < end && at <= now; at = shift(at, step, 1)) {
    const names = { label: format(at, FORMATS[step].label), tick: format(at, FORMATS[step].tick) };
    list.push({ from: at.toJSON(), to: shift(at, step, 1).toJSON(), ...names });
  }
  return list;
}

/**
 * @param {string} time in ISO 8601
 * @param {Unit} unit
 */
export function prefixOf(time, unit) {
  return time.slice(0, LENGTHS[unit]);
}

/**
 * Rounds down to a unit, and moves by whole units.
 * @param {Date} date
 * @param {Unit} unit
 * @param {number} distance
 */
function shift(date, unit, distance) {
  const parts = prefixOf(date.toJSON(), unit).split(/[-T]/).map(Number);
  parts[parts.length - 1] += distance;
  const [year, month = 1, day = 1, hour = 0] = parts;
  return new Date(Date.UTC(year, month - 1, day, hour));
}

/**
 * @param {Date} date
 * @param {Intl.DateTimeFormatOptions} options
 */
function format(date, options) {
  return date.toLocaleString("en-GB", { ...options, timeZone: "UTC" });
}
