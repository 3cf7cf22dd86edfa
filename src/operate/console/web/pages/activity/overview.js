// The page Activity: requests, errors, traffic and latency of all gateways in the last 15 minutes.

import { admin } from "../../api/services.js";
import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { count, duration, size, UNKNOWN } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { chartCard, latency } from "../../ui/chart.js";
import { badge, card, empty } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { view } from "../../ui/view.js";
import { activityHead } from "./head.js";

/**
 * @typedef {object} Figures
 * @property {number} requests
 * @property {number} client_errors
 * @property {number} server_errors
 * @property {number} received_bytes
 * @property {number} sent_bytes
 * @property {number | null} median_seconds
 * @property {number | null} p99_seconds
 */
/**
 * @typedef {object} Gateway
 * @property {string} name
 * @property {keyof typeof STATES} state
 * @property {number | null} started_seconds_ago
 * @property {number | null} reported_seconds_ago
 * @property {Figures | null} total
 */
/** @typedef {{total: Figures, steps: Figures[], step_seconds: number, last_step_age_ms: number, gateways: Gateway[]}} Page */

/** @type {Record<"reporting" | "silent" | "stopped" | "unknown", [string, import("../../ui/notice.js").Tone]>} */
const STATES = {
  reporting: ["Reporting", "good"],
  silent: ["No answer", "warning"],
  stopped: ["Stopped", "warning"],
  unknown: ["Unknown", "info"],
};
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });

export function overviewPage() {
  const text = "Only administrators and viewers see the activity. Ask an administrator for such a role.";
  if (!session().mark)
    return [activityHead("activity"), empty({ icon: "lock", title: "You may not see this page", text })];
  const load = (/** @type {AbortSignal} */ signal) => admin("activity/show", {}, { signal });
  return [activityHead("activity"), view({ load, render: sections, everySeconds: 3 })];
}

/** @param {Page} page */
function sections(page) {
  return [
    gaps(page),
    h(
      "div",
      { class: "columns level activity" },
      requestsCard(page),
      errorsCard(page),
      trafficCard(page),
      latencyCard(page),
    ),
    h(
      "p",
      { class: "hint" },
      `The figures cover the last 15 minutes, and each bar covers ${page.step_seconds} seconds.`,
    ),
    gatewaysCard(page.gateways),
  ];
}

/**
 * Says whose requests are missing from the figures.
 * @param {Page} page
 */
function gaps({ gateways, steps, step_seconds }) {
  const names = (/** @type {(gateway: Gateway) => unknown} */ test) =>
    gateways
      .filter(test)
      .map(({ name }) => name)
      .join(", ");
  const silent = names(({ state }) => state === "silent");
  const unknown = names(({ state }) => state === "unknown");
  const lost = names(({ state, total }) => state === "stopped" && !total);
  const whole = steps.length * step_seconds;
  const young = names((gateway) => gateway.state === "reporting" && (gateway.started_seconds_ago ?? whole) < whole);
  return [
    silent &&
      notice("warning", h("strong", {}, `No answer from ${silent}.`), " The figures lack the newest requests there."),
    unknown &&
      notice("info", h("strong", {}, `The requests of ${unknown} are unknown`), " until the upgrade is finished."),
    lost && notice("info", h("strong", {}, `Stopped: ${lost}.`), " The figures have no requests from there."),
    young &&
      notice(
        "info",
        h("strong", {}, `Started in the last 15 minutes: ${young}.`),
        " Requests from before the start may be missing.",
      ),
  ];
}

/** @param {Page} page */
function requestsCard(page) {
  const rate = (page.steps[page.steps.length - 1].requests / page.step_seconds).toLocaleString("en");
  const head = { figure: count(page.total.requests), note: `in all, lately ${rate} per second` };
  const points = pointsOf(page, (step) => [step.requests]);
  return chartCard(head, { title: "Requests", series: ["Requests"], points, unit: "count", shape: "bars" });
}

/** @param {Page} page */
function errorsCard(page) {
  const { client_errors, server_errors } = page.total;
  const trace = h("a", { class: "button", href: href("activity-trace", { status: "errors" }) }, "Trace errors");
  const actions = session().mark === "admin" && trace;
  const head = { figure: count(server_errors), note: `of the server, ${count(client_errors)} of clients`, actions };
  const series = ["Server (5xx)", "Clients (4xx)"];
  const points = pointsOf(page, (step) => [step.server_errors, step.client_errors]);
  return chartCard(head, { title: "Errors", series, looks: [3, 2], points, unit: "count", shape: "bars" });
}

/** @param {Page} page */
function trafficCard(page) {
  const head = { figure: size(page.total.sent_bytes), note: `sent, ${size(page.total.received_bytes)} received` };
  const points = pointsOf(page, (step) => [step.sent_bytes, step.received_bytes]);
  return chartCard(head, { title: "Traffic", series: ["Sent", "Received"], points, unit: "bytes", shape: "bars" });
}

/** @param {Page} page */
function latencyCard(page) {
  const [median, p99] = milliseconds(page.total);
  const note = median === undefined ? "no requests" : `median to the first byte, 99 % within ${latency(p99)}`;
  const series = ["Median", "99th percentile"];
  const points = pointsOf(page, milliseconds);
  return chartCard(
    { figure: latency(median), note },
    { title: "Latency", series, points, unit: "milliseconds", shape: "nested" },
  );
}

/** @param {Figures} figures */
function milliseconds({ median_seconds, p99_seconds }) {
  return [median_seconds, p99_seconds].flatMap((seconds) => (seconds === null ? [] : seconds * 1000));
}

/**
 * Names each step by the browser's clock, because the clock of a gateway may be wrong.
 * @param {Page} page
 * @param {(step: Figures) => number[]} valuesOf
 */
function pointsOf({ steps, step_seconds, last_step_age_ms }, valuesOf) {
  return steps.map((step, index) => {
    const secondsBack = (steps.length - 1 - index) * step_seconds;
    const label = CLOCK.format(Date.now() - last_step_age_ms - secondsBack * 1000);
    return { label, tick: secondsBack ? `−${Math.round(secondsBack / 60)} min` : "now", values: valuesOf(step) };
  });
}

/** @param {Gateway[]} gateways */
function gatewaysCard(gateways) {
  /** @type {(title: string, text: (total: Figures) => string) => import("../../ui/table.js").Column<Gateway>} */
  const figure = (title, text) => ({ title, kind: "number", cell: ({ total }) => (total ? text(total) : UNKNOWN) });
  const list = table("Gateways", gateways, [
    { title: "Name", cell: ({ name }) => h("span", { class: "name" }, name) },
    { title: "State", cell: stateOf },
    figure("Requests", (total) => count(total.requests)),
    figure("Server errors", (total) => count(total.server_errors)),
    figure("Sent", (total) => size(total.sent_bytes)),
    figure("Received", (total) => size(total.received_bytes)),
    figure("99 % within", (total) => latency(milliseconds(total)[1])),
  ]);
  return card({ title: "Gateways" }, list);
}

/** @param {Gateway} gateway */
function stateOf({ state, started_seconds_ago, reported_seconds_ago }) {
  const [event, seconds] =
    state === "reporting" ? ["started", started_seconds_ago] : ["last report", reported_seconds_ago];
  const since = seconds !== null && h("span", { class: "hint" }, `${event} ${duration(seconds)} ago`);
  return h("span", { class: "row" }, badge(...STATES[state]), since);
}
