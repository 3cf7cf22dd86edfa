// Shows CSV and Parquet as a table, with a box for a query. S3 Select reads the file.

import { isError } from "../../api/http.js";
import { fill, h } from "../../lib/dom.js";
import { count, size } from "../../lib/format.js";
import { button } from "../../ui/button.js";
import { check, select as choice, input } from "../../ui/form.js";
import { source } from "../../ui/layout.js";
import { messageOf, problem } from "../../ui/notice.js";
import { BYTES_MAX, ROWS_MAX, select } from "./select.js";

/** @typedef {import("../../lib/dom.js").Child} Child */
/** @typedef {import("./select.js").Result} Result */
/** @typedef {import("../../ui/form.js").Values} Values */
/**
 * @typedef {object} File
 * @property {import("./stored.js").Place} place
 * @property {"csv" | "tsv" | "parquet"} format
 * @property {import("./select.js").Input["compression"]} compression
 * @property {(() => Promise<Child>) | false} text shows the stored bytes, if they are text
 * @property {AbortSignal} signal ends with the page
 */

const EVERYTHING = "SELECT * FROM S3Object";
const COLUMNS_MAX = 100;
const CELL_CHARACTERS_MAX = 1000;
const SEPARATORS = { "": "Detect", ",": "Comma", ";": "Semicolon", "\t": "Tab", "|": "Bar" };
/** @type {Record<string, Record<string, string>>} */
const QUOTES = {
  Usual: {},
  Single: { QuoteCharacter: "'", QuoteEscapeCharacter: "'" },
  "Escaped by a backslash": { QuoteCharacter: '"', QuoteEscapeCharacter: "\\" },
  "Ordinary text": { QuoteCharacter: "" },
};
/** Reads each line as one field. */
const LINES = { FieldDelimiter: "\ue000\ue001", QuoteCharacter: "", Comments: "" };

/** @param {File} file */
export function tablePreview(file) {
  const outcome = h("div", { class: "stack" });
  const format = file.format !== "parquet" && formatFields(file);
  let running = new AbortController();
  /** @param {(signal: AbortSignal) => Promise<Child>} read */
  const show = async (read) => {
    running.abort();
    running = new AbortController();
    const own = running;
    const stopped = new AbortController();
    const stop = button("Stop", () => stopped.abort(new Error("You have stopped the query.")), { kind: "quiet" });
    fill(outcome, h("p", { class: "loading", role: "status" }, "Reading…", stop));
    const content = await read(AbortSignal.any([file.signal, own.signal, stopped.signal])).catch(problem);
    if (!own.signal.aborted) fill(outcome, content);
  };
  const run = () =>
    show(async (signal) => {
      const values = /** @type {Values} */ (Object.fromEntries(new FormData(form)));
      const result = await query(file, values, signal);
      if (format && isError(result.error, "CSVParsingError")) format.open = true;
      // A file that is no table after all can still be read.
      const isUnreadable = result.error && result.rows.length === 0 && values.sql === EVERYTHING && !signal.aborted;
      return [shownResult(result), !!isUnreadable && file.text && (await file.text())];
    });
  const hint = "Such as: SELECT city, price FROM S3Object WHERE price > 10. There is no ORDER BY or GROUP BY.";
  const form = h(
    "form",
    { class: "stack", onsubmit: (event) => [event.preventDefault(), run()] },
    h(
      "div",
      { class: "object-query" },
      input("Query", { name: "sql", value: EVERYTHING, required: true, hint }),
      h(
        "div",
        { class: "row" },
        h("button", { class: "button" }, "Run"),
        format && button("Show as text", () => void show((signal) => rawText(file, signal))),
      ),
    ),
    format,
  );
  if (format) format.onchange = run;
  run();
  return [form, outcome];
}

/** @param {File} file */
function formatFields({ format }) {
  const quotes = Object.keys(QUOTES).map((name) => /** @type {[string, string]} */ ([name, name]));
  return h(
    "details",
    {},
    h("summary", {}, "Format of the file"),
    h(
      "div",
      { class: "fields" },
      choice("Separator", { name: "separator", value: format === "tsv" ? "\t" : "" }, Object.entries(SEPARATORS)),
      choice("Quotes", { name: "quotes" }, quotes),
      check("The first line names the columns", { name: "header", checked: true }),
      check("Skip lines that begin with #", { name: "comments" }),
    ),
  );
}

/**
 * Without a chosen separator, Select refuses a file that plainly has no commas, and names the file's separator.
 * @param {File} file
 * @param {Values} values
 * @param {AbortSignal} signal
 */
async function query({ place, format, compression }, { sql, separator, quotes, header, comments }, signal) {
  // One more row than is shown tells whether the file has more.
  if (sql === EVERYTHING) sql += ` LIMIT ${ROWS_MAX + 1}`;
  if (format === "parquet") return select(place, { sql, input: { compression }, signal });
  /** @type {Record<string, string>} */
  const csv = { FileHeaderInfo: header ? "USE" : "NONE", Comments: comments ? "#" : "", ...QUOTES[quotes] };
  if (separator) csv.FieldDelimiter = separator;
  const result = await select(place, { sql, input: { compression, csv }, signal });
  const message = isError(result.error, "CSVParsingError") ? messageOf(result.error) : "";
  const seen = message.match(/^[^"]*The fields seem to be separated by .(;|\||\\t)., /)?.[1];
  if (!seen || separator) return result;
  csv.FieldDelimiter = seen.replace("\\t", "\t");
  return select(place, { sql, input: { compression, csv }, signal });
}

/**
 * @param {File} file
 * @param {AbortSignal} signal
 */
async function rawText({ place, compression, text }, signal) {
  if (text) return text();
  const sql = `${EVERYTHING} LIMIT ${ROWS_MAX + 1}`;
  const { rows, limit, error } = await select(place, { sql, input: { compression, csv: LINES }, signal });
  const lines = rows.map((row) => row.map(([, value]) => value).join(LINES.FieldDelimiter));
  const extent = limit ? `The first ${count(lines.length, "line")}` : "The text";
  return [
    !!error && problem(error, adviceFor(error)),
    lines.length > 0 && [
      source("Content", lines.join("\n")),
      h("p", { class: "hint" }, `${extent}, unpacked and without empty lines.`),
    ],
  ];
}

/** @param {Result} result */
function shownResult(result) {
  const { rows, error } = result;
  const { names, cells } = aligned(rows);
  const isCut = cells.some((row) => row.some((cell) => cell && cell.length > CELL_CHARACTERS_MAX));
  const notes = [
    extentOf(result),
    names.length > COLUMNS_MAX && `The first ${COLUMNS_MAX} of ${count(names.length)} columns are shown.`,
    isCut && `Cells end after ${count(CELL_CHARACTERS_MAX)} characters.`,
  ];
  return [
    !!error && problem(error, adviceFor(error)),
    rows.length > 0 && grid(names.slice(0, COLUMNS_MAX), cells),
    h("p", { class: "hint", role: "status" }, notes.filter(Boolean).join(" ")),
  ];
}

/** @param {Result} result */
function extentOf({ rows, limit, error }) {
  const shown = count(rows.length, "row");
  if (error) return rows.length > 0 && `The result is incomplete: it ended after ${shown}.`;
  if (limit === "bytes") return `The first ${shown}. The result is larger than the limit of ${size(BYTES_MAX)}.`;
  if (limit) return `The first ${shown}. There are more: narrow the query, or download the file.`;
  return rows.length > 0 ? `${shown}.` : "No rows.";
}

/**
 * Puts each value below its name. A row can lack a column, and a query can name one twice.
 * @param {import("./select.js").Row[]} rows
 */
function aligned(rows) {
  /** @type {Map<string, {name: string, index: number}>} */
  const columns = new Map();
  const cells = rows.map((row) => {
    /** @type {Map<string, number>} */
    const seen = new Map();
    /** @type {(string | null | undefined)[]} */
    const placed = [];
    for (const [name, value] of row) {
      const id = `${seen.set(name, (seen.get(name) ?? 0) + 1).get(name)} ${name}`;
      const column = columns.get(id) ?? { name, index: columns.size };
      columns.set(id, column);
      if (column.index < COLUMNS_MAX) placed[column.index] = value;
    }
    return placed;
  });
  return { names: [...columns.values()].map(({ name }) => name), cells };
}

/**
 * @param {string[]} names
 * @param {(string | null | undefined)[][]} cells
 */
function grid(names, cells) {
  const titles = names.map((name) => h("th", { scope: "col" }, cellText(name)));
  const lines = cells.map((row) => names.map((_, at) => h("td", {}, cellText(row[at]))));
  const body = lines.map((line) => h("tr", {}, line));
  const table = h("table", { "aria-label": "Rows" }, h("thead", {}, h("tr", {}, titles)), h("tbody", {}, body));
  return h("div", { class: "object-grid", tabindex: 0, role: "group", "aria-label": "Result" }, table);
}

/** @param {string | null} [value] */
function cellText(value = "") {
  if (value === null) return h("i", { class: "muted" }, "null");
  const text = value.length > CELL_CHARACTERS_MAX ? `${value.slice(0, CELL_CHARACTERS_MAX)}…` : value;
  return text.split(/\r?\n/).map((line, index) => [index > 0 && h("br"), line]);
}

/** @param {unknown} error */
function adviceFor(error) {
  if (isError(error, "CSVParsingError")) return "Choose the separator, or another setting under “Format of the file”.";
  if (isError(error, "InvalidTextEncoding")) return "Save the file as UTF-8. Excel calls that format “CSV UTF-8”.";
  if (isError(error, "ParquetParsingError", "InvalidCompressionFormat", "OverMaxRecordSize"))
    return "Download the file to open it in another program.";
  return undefined;
}
