// The page of live requests. It polls, and any gateway can answer each poll.

import { admin } from "../../api/services.js";
import { session } from "../../api/session.js";
import { fill, h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { go, href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { editable, edited, form, input } from "../../ui/form.js";
import { icon } from "../../ui/icon.js";
import { card, empty } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { activityHead } from "./head.js";
import { linesTable } from "./lines.js";

const ROWS_MAX = 500;
const POLL_SECONDS = 0.4;
/** The fields of the filter, each with its label and an example. */
const FIELDS = Object.entries({
  bucket: ["Bucket", "Any"],
  key: ["Key begins with", "Any"],
  user: ["User", "Name or access key"],
  status: ["Status", "403, 5xx or errors"],
});

/** The lines that this page has read, across the traces that it has started one after the other. */
class Trace {
  /** @type {import("./lines.js").Line[]} the newest first */
  lines = [];
  read = 0;
  dropped = 0;
  /** @type {string[]} */
  missingGateways = [];
  wasInterrupted = false;
  isPaused = false;
  #filter;
  /** @type {{trace: string, from: number} | null} */
  #place = null;
  #droppedInTrace = 0;

  /** @param {Record<string, string>} filter */
  constructor(filter) {
    this.#filter = filter;
  }

  /** @param {AbortSignal} signal */
  async poll(signal) {
    if (this.isPaused) return this;
    const page = await (this.#place
      ? admin("trace/read", this.#place, { signal })
      : admin("trace/start", { filter: this.#filter }, { signal }));
    if (page.has_ended) {
      this.wasInterrupted = true;
      this.#leave();
      return this;
    }
    this.#place = { trace: page.trace, from: page.next };
    this.lines = [...page.lines.reverse(), ...this.lines].slice(0, ROWS_MAX);
    this.read += page.lines.length;
    this.dropped += page.dropped - this.#droppedInTrace;
    this.#droppedInTrace = page.dropped;
    this.missingGateways = page.missing_gateways;
    return this;
  }

  togglePause() {
    this.isPaused = !this.isPaused;
    this.#leave();
  }

  clear() {
    Object.assign(this, { lines: [], read: 0, dropped: 0, wasInterrupted: false });
  }

  #leave() {
    this.#place = null;
    this.#droppedInTrace = 0;
  }
}

/** @param {URLSearchParams} query */
export function tracePage(query) {
  const head = activityHead("activity-trace");
  const text = "A trace shows the requests of all accounts, so only administrators may start one.";
  if (session().mark !== "admin") return [head, empty({ icon: "lock", title: "You may not see this page", text })];
  const filter = Object.fromEntries(FIELDS.map(([name]) => [name, query.get(name) ?? ""]).filter(([, value]) => value));
  const trace = new Trace(filter);
  const shown = view({ load: (signal) => trace.poll(signal), render: sections, everySeconds: POLL_SECONDS });
  const togglePause = () => {
    trace.togglePause();
    fill(pause, trace.isPaused ? [icon("play"), "Resume"] : [icon("pause"), "Pause"]);
    shown.reload();
  };
  const pause = button("Pause", togglePause, { icon: "pause" });
  const clear = button("Clear", () => {
    trace.clear();
    shown.reload();
  });
  return [head, filterForm(filter), card({ title: "Live requests", actions: [pause, clear] }, shown)];
}

/** @param {Record<string, string>} filter */
function filterForm(filter) {
  const fields = FIELDS.map(([name, [label, placeholder]]) =>
    input(label, { name, placeholder, value: editable(filter[name] ?? "") }),
  );
  const action = (/** @type {import("../../ui/form.js").Values} */ { bucket, key, user, status }) =>
    go("activity-trace", { bucket: bucket.trim(), key: edited(key), user: edited(user.trim()), status: status.trim() });
  const all = Object.keys(filter).length > 0 && h("a", { class: "button", href: href("activity-trace") }, "Show all");
  return form({ submit: "Filter", action, buttons: all }, h("div", { class: "fields" }, fields));
}

/** @param {Trace} trace */
function sections({ lines, read, dropped, missingGateways, wasInterrupted, isPaused }) {
  const state = isPaused ? "Paused. New requests are not recorded." : "Tracing.";
  const kept = read > lines.length ? `, of which the newest ${count(lines.length)} are kept` : "";
  const text = "A request shows here when it has ended, with its caller, status and time.";
  return [
    h("p", { class: "muted" }, `${state} So far ${count(read, "request")}${kept}.`),
    dropped > 0 &&
      notice(
        "warning",
        h("strong", {}, `${count(dropped, "request was", "requests were")} dropped`),
        " so that no client had to wait. A narrower filter drops fewer.",
      ),
    missingGateways.length > 0 &&
      notice("warning", h("strong", {}, `The requests of ${missingGateways.join(", ")} are missing.`)),
    wasInterrupted &&
      notice("warning", h("strong", {}, "The trace was interrupted."), " An unknown number of requests is missing."),
    lines.length > 0 ? linesTable(lines) : !isPaused && empty({ icon: "pulse", title: "Waiting for requests", text }),
  ];
}
