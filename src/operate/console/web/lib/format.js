// Figures as text. A missing figure is "unknown", never zero.

/** @typedef {number | null | undefined} Figure */
/** @typedef {string | Figure} Moment */

export const UNKNOWN = "unknown";
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
const NUMBERS = new Intl.NumberFormat("en");
const TIMES = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "short" });
const EXACT_TIMES = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium" });

/**
 * Returns "1,024", or with a noun "1 disk" and "2 disks".
 * @param {Figure} number
 * @param {string} [noun]
 * @param {string} [plural]
 */
export function count(number, noun, plural = `${noun}s`) {
  if (number === null || number === undefined) return UNKNOWN;
  return noun ? `${NUMBERS.format(number)} ${number === 1 ? noun : plural}` : NUMBERS.format(number);
}

/** @param {Figure} bytes */
export function size(bytes) {
  if (bytes === null || bytes === undefined) return UNKNOWN;
  const power = Math.floor(Math.log2(Math.max(bytes, 1)) / 10);
  const value = bytes / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 100 ? 1 : 0)} ${UNITS[power]}`;
}

/** @param {Figure} seconds */
export function duration(seconds) {
  if (seconds === null || seconds === undefined || !Number.isFinite(seconds)) return UNKNOWN;
  if (seconds < 90) return `${Math.round(seconds)} s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  return seconds < 48 * 3600 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86400)} days`;
}

/**
 * Returns a time in the browser's zone.
 * @param {Moment} moment
 */
export function time(moment) {
  return formatted(moment, TIMES);
}

/**
 * Returns a time with its seconds.
 * @param {Moment} moment
 */
export function exactTime(moment) {
  return formatted(moment, EXACT_TIMES);
}

/**
 * @param {Moment} moment
 * @param {Intl.DateTimeFormat} format
 */
function formatted(moment, format) {
  const date = new Date(moment ?? Number.NaN);
  return Number.isNaN(date.getTime()) ? UNKNOWN : format.format(date);
}
