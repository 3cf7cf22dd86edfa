// The table of traced requests, and the details of one.

import { h, visible } from "../../lib/dom.js";
import { exactTime, size } from "../../lib/format.js";
import { button, copyButton } from "../../ui/button.js";
import { latency } from "../../ui/chart.js";
import { closeWithPage, showDialog } from "../../ui/dialog.js";
import { badge, facts, source } from "../../ui/layout.js";
import { table } from "../../ui/table.js";

/**
 * @typedef {Record<"time" | "gateway" | "request_id" | "client" | "operation" | "method" | "path" | "query", string>
 *   & Record<"account" | "user" | "access_key" | "namespace" | "bucket" | "key" | "error_code", string | null>
 *   & {source_key: string | null}
 *   & Record<"status" | "received_bytes" | "sent_bytes" | "last_byte_us", number>
 *   & Record<"request_headers" | "response_headers", Record<string, string>>
 *   & {complete: boolean, first_byte_us: number | null}} Line
 */

const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
/** A longer key loses its middle in the table. */
const TARGET_LENGTH_MAX = 90;

/** @param {Line[]} lines */
export function linesTable(lines) {
  const details = (/** @type {Line} */ line) =>
    button("Details", () => showDetails(line), { kind: "quiet", label: `Details of request ${line.request_id}` });
  const list = table("Requests", lines, [
    { title: "Time", kind: "short", cell: (line) => CLOCK.format(new Date(line.time)) },
    { title: "Status", kind: "short", cell: (line) => badge(String(line.status), toneOf(line)) },
    { title: "Operation", cell: (line) => [line.operation, h("p", { class: "hint" }, outcomeOf(line))] },
    { title: "Bucket and key", cell: (line) => h("span", { class: "name" }, shortened(targetOf(line))) },
    { title: "Caller", cell: (line) => h("span", { class: "name" }, callerOf(line)) },
    { title: "Bytes", kind: "number", cell: (line) => size(line.received_bytes + line.sent_bytes) },
    { title: "Duration", kind: "number", cell: (line) => latency(line.last_byte_us / 1000) },
    { title: "Details", kind: "actions", cell: details },
  ]);
  list.classList.add("traced");
  return list;
}

/** @param {Line} line */
function showDetails(line) {
  const firstByte = line.first_byte_us === null ? "" : `, first byte after ${latency(line.first_byte_us / 1000)}`;
  const list = facts([
    ["Status", `${line.status} ${outcomeOf(line)}`],
    line.bucket !== null && ["Bucket and key", h("span", { class: "name" }, targetOf(line))],
    ["Caller", h("span", { class: "name" }, callerOf(line))],
    line.access_key !== null && ["Access key", line.access_key],
    line.source_key !== null && ["Issued for key", line.source_key],
    ["Client", line.client],
    ["Gateway", line.gateway],
    ["Arrived", exactTime(line.time)],
    ["Duration", `${latency(line.last_byte_us / 1000)}${firstByte}`],
    ["Bytes", `${size(line.received_bytes)} received, ${size(line.sent_bytes)} sent`],
    ["Request id", h("span", { class: "row" }, line.request_id, copyButton("id", line.request_id))],
  ]);
  const start = `${line.method} ${line.path}${line.query && `?${line.query}`}`;
  const request = source("Request", headText(start, line.request_headers));
  const answer = source("Answer", headText(String(line.status), line.response_headers));
  const hint = h(
    "p",
    { class: "hint" },
    "REDACTED stands for a value that might be a secret. Bodies are not recorded.",
  );
  closeWithPage(showDialog({ title: line.operation, wide: true }, list, request, answer, hint));
}

/**
 * @param {string} start
 * @param {Record<string, string>} headers
 */
function headText(start, headers) {
  const lines = [start, ...Object.entries(headers).map(([name, value]) => `${name}: ${value}`)];
  return lines.map((line) => visible(line)).join("\n");
}

/** @param {Line} line */
function toneOf({ status, error_code, complete }) {
  if ((status >= 500 && status !== 501) || (status === 200 && error_code)) return "bad";
  return status >= 400 || !complete ? "warning" : "good";
}

/** @param {Line} line */
function outcomeOf({ error_code, complete }) {
  return error_code ?? (complete ? "" : "The answer broke off");
}

/** @param {Line} line */
function targetOf({ namespace, bucket, key, path }) {
  return bucket === null ? path : `${namespace ? `${namespace}:` : ""}${bucket}${key === null ? "" : `/${key}`}`;
}

/** @param {string} text */
function shortened(text) {
  const letters = [...text];
  const half = TARGET_LENGTH_MAX / 2;
  return letters.length > TARGET_LENGTH_MAX ? [...letters.slice(0, half), "…", ...letters.slice(-half)].join("") : text;
}

/** @param {Line} line */
function callerOf({ account, user, access_key }) {
  if (account !== null) return user === null ? account : `${account}/${user}`;
  return access_key === null ? "anonymous" : `${access_key} (not authenticated)`;
}
