// The page Usage: storage, requests and traffic over time, and by bucket and account.

import { session } from "../../api/session.js";
import { fill, h } from "../../lib/dom.js";
import { count, size } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { chartCard } from "../../ui/chart.js";
import { card, empty, pageHead, places } from "../../ui/layout.js";
import { table } from "../../ui/table.js";
import { view } from "../../ui/view.js";
import { saveCsv } from "./csv.js";
import { neighbour, parsePeriod, periodName, SPANS } from "./period.js";
import { linesOf, REQUESTS, readReport, storedBytes, sumCounts } from "./report.js";

/** @typedef {import("./report.js").Step} Step */
/** @typedef {import("./report.js").Line} Line */
/** @typedef {import("./report.js").Counts} Counts */
/** @typedef {import("./report.js").Filter & {period: string}} Choice */

/** @param {URLSearchParams} query */
export function usagePage(query) {
  const choice = { period: query.get("period") || "day", account: query.get("account"), bucket: query.get("bucket") };
  const period = parsePeriod(choice.period);
  if (!session().mark || !period) return [pageHead({ title: "Usage" }), session().mark ? badPeriod() : denied()];
  const [actions, progress] = [h("div"), h("p", { class: "hint usage-progress", role: "status" })];
  const onProgress = (/** @type {Step} */ step) => fill(progress, `Reading the records of ${step.label}…`);
  const report = view({
    load: (signal) => readReport(period, choice, { signal, onProgress }).finally(() => fill(progress)),
    render: (steps) => {
      const lines = steps.flatMap(linesOf);
      const save = () => saveCsv(steps, SPANS[period.span].step);
      fill(actions, lines.length > 0 && button("Export CSV", save, { icon: "download" }));
      return [filterNote(choice, lines), lines.length > 0 ? sections(steps, choice) : nothing()];
    },
  });
  return [pageHead({ title: "Usage", actions }), periodBar(period, choice), report, progress];
}

function denied() {
  const text = "Only administrators and viewers see the usage. Ask an administrator for such a role.";
  return empty({ icon: "lock", title: "You may not see this page", text });
}

function badPeriod() {
  const text = "A period is “day”, “month”, “year”, or a date such as 2026-11-20, 2026-11 or 2026.";
  const action = h("a", { class: "button", href: href("usage") }, "Show the last 24 hours");
  return empty({ icon: "clock", title: "No such period", text, action });
}

function nothing() {
  const text = "Requests are recorded within seconds, and the records are kept for 400 days.";
  return empty({ icon: "chart", title: "No usage is recorded for this period", text });
}

/**
 * @param {import("./period.js").Period} period
 * @param {Choice} choice
 */
function periodBar(period, choice) {
  const to = (/** @type {string} */ name) => href("usage", { ...choice, period: name });
  const spans = Object.entries(SPANS).map(([span, { label }]) => ({
    label,
    href: to(span),
    current: span === period.span,
  }));
  const turns = Object.entries({ Earlier: -1, Later: 1 }).map(([label, distance]) => {
    const other = neighbour(period, distance);
    return other
      ? h("a", { class: "button", href: to(other) }, label)
      : h("button", { class: "button", disabled: true }, label);
  });
  const name = h("span", {}, h("strong", {}, periodName(period)), h("span", { class: "muted" }, " (UTC)"));
  return h("div", { class: "spread" }, places("segments", "Period", spans), h("div", { class: "row" }, name, turns));
}

/**
 * @param {Choice} choice
 * @param {Line[]} lines
 */
function filterNote({ period, account, bucket }, lines) {
  const name = lines.find((line) => line.account)?.account ?? account;
  const only = [account && `the account ${name}`, bucket && `the bucket ${bucket}`].filter(Boolean).join(" and ");
  return only && h("p", {}, h("strong", {}, `Only ${only}. `), h("a", { href: href("usage", { period }) }, "Show all"));
}

/**
 * @param {Step[]} steps
 * @param {Choice} choice
 */
function sections(steps, choice) {
  return [
    storageCard(steps),
    h("div", { class: "columns" }, requestsCard(steps), trafficCard(steps)),
    ranking("bucket", steps, choice),
    ranking("account", steps, choice),
  ];
}

/** @param {Step[]} steps */
function storageCard(steps) {
  const points = steps.map((step) => ({ ...step, values: step.measured ? [storedBytes(linesOf(step))] : null }));
  const last = lastMeasured(steps);
  const figure = size(last && storedBytes(linesOf(last)));
  const note = last ? `in all versions and open uploads, as last measured (${last.label})` : "";
  return chartCard({ figure, note }, { title: "Storage", series: ["Stored"], points, unit: "bytes", shape: "level" });
}

/** @param {Step[]} steps */
function requestsCard(steps) {
  const points = pointsOf(steps, (sum) => [sum.reads, sum.writes, sum.lists + sum.deletes + sum.others, sum.throttled]);
  const figure = count(requestsIn(sumCounts(steps.flatMap(linesOf))));
  const series = ["Reads", "Writes", "Other", "Throttled"];
  return chartCard({ figure, note: "in all" }, { title: "Requests", series, points, unit: "count", shape: "bars" });
}

/** @param {Step[]} steps */
function trafficCard(steps) {
  const points = pointsOf(steps, (sum) => [sum.sent_bytes, sum.received_bytes]);
  const all = sumCounts(steps.flatMap(linesOf));
  const head = { figure: size(all.sent_bytes), note: `sent, ${size(all.received_bytes)} received` };
  return chartCard(head, { title: "Traffic", series: ["Sent", "Received"], points, unit: "bytes", shape: "bars" });
}

/**
 * @param {Step[]} steps
 * @param {(sum: Counts) => number[]} valuesOf
 */
function pointsOf(steps, valuesOf) {
  return steps.map((step) => ({ ...step, values: step.isRecorded ? valuesOf(sumCounts(linesOf(step))) : null }));
}

/**
 * Lists the buckets or the accounts, the largest first. Each name leads to its own charts.
 * @param {"bucket" | "account"} kind
 * @param {Step[]} steps
 * @param {Choice} choice
 */
function ranking(kind, steps, choice) {
  const idOf = (/** @type {Line} */ line) => (kind === "bucket" ? line.bucket : line.canonical_id);
  const last = lastMeasured(steps);
  const levels = last && Map.groupBy(linesOf(last), idOf);
  const rows = [...Map.groupBy(steps.flatMap(linesOf), idOf)].map(([id, lines]) => {
    const name = lines.find((line) => line[kind])?.[kind] ?? id;
    return { id, name, stored: levels && storedBytes(levels.get(id) ?? []), ...sumCounts(lines) };
  });
  rows.sort((one, other) => (other.stored ?? 0) - (one.stored ?? 0) || requestsIn(other) - requestsIn(one));
  const link = (/** @type {{id: string, name: string}} */ { id, name }) =>
    id ? h("a", { class: "name", href: href("usage", { ...choice, [kind]: id }) }, name) : "Without a bucket";
  const list = table(`By ${kind}`, rows, [
    { title: "Name", cell: link },
    { title: "Stored", kind: "number", cell: (row) => row.id && size(row.stored) },
    { title: "Requests", kind: "number", cell: (row) => count(requestsIn(row)) },
    { title: "Sent", kind: "number", cell: (row) => size(row.sent_bytes) },
    { title: "Received", kind: "number", cell: (row) => size(row.received_bytes) },
  ]);
  list.classList.add("wide-first");
  return card({ title: `By ${kind}` }, list);
}

/** @param {Step[]} steps */
function lastMeasured(steps) {
  return steps.findLast((step) => step.measured);
}

/** @param {Counts} counts */
function requestsIn(counts) {
  return REQUESTS.reduce((sum, name) => sum + counts[name], 0);
}
