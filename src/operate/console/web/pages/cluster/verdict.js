// Decides the one sentence about the cluster. It says "safe" only if every figure is known and agrees.

import { count } from "../../lib/format.js";
import { devices, endangeredBlobs, healerDoubts, isAway } from "./figures.js";
import { RUNBOOKS } from "./runbooks.js";

/** @typedef {import("./figures.js").Figures} Figures */
/** @typedef {{tone: import("../../ui/notice.js").Tone, title: string, short: string}} Verdict */

export const UNKNOWN_VERDICT = verdictFor(RUNBOOKS.unknown);

/**
 * @param {Figures} figures
 * @returns {Verdict}
 */
export function verdictOf({ status, heal }) {
  if (heal?.unreadable) {
    return { tone: "bad", title: `${count(heal.unreadable, "blob")} cannot be read now`, short: "Data unreadable" };
  }
  const [first] = problemsOf(status);
  if (first) return { ...verdictFor(first.runbook), title: first.title };
  // The healer's summary can be some seconds newer than the status.
  if (endangeredBlobs(heal)) return verdictFor(RUNBOOKS.below_full_redundancy);
  if (status.may_fail === null || healerDoubts()) return UNKNOWN_VERDICT;
  const spare = status.may_fail.disks.without_loss.count;
  const unnoticed = status.may_fail.disks.without_pause.count;
  const closed = status.pools.find((pool) => !pool.takes_writes);
  if (closed) return { tone: "bad", title: `The pool ${closed.class} takes no writes`, short: "Writes refused" };
  if (spare === 0) return intactBut("a disk failure can lose data", "No redundancy");
  if (unnoticed === 0) return intactBut("one failed disk can stop requests", "A failure stops requests");
  const shared = sharedDevices(status);
  if (shared.length > 0)
    return intactBut(`${shared.flat().length} disks share ${count(shared.length, "device")}`, "Disks share a device");
  const bound = unnoticed < spare ? `, and ${unnoticed} without a pause` : "";
  return {
    tone: "good",
    title: `All data is safe; any ${count(spare, "disk")} may fail${bound}`,
    short: "Data is safe",
  };
}

/**
 * Groups the problems by kind, the most urgent kind first.
 * @param {Figures["status"]} status
 */
export function problemsOf(status) {
  const found = Map.groupBy(status.problems, ({ kind }) => (kind in RUNBOOKS ? kind : "unknown"));
  return Object.entries(RUNBOOKS).flatMap(([kind, runbook]) => {
    const texts = found.get(kind)?.map(({ text }) => text);
    if (!texts) return [];
    const title = texts.length > 1 && runbook.plural ? `${texts.length} ${runbook.plural}` : runbook.title;
    return { kind, runbook, title, texts };
  });
}

/**
 * Says which further failures the cluster survives.
 * @param {Figures} figures
 */
export function tolerances(figures) {
  const shared = sharedDevices(figures.status).length > 0 && "Some disks share a device, and would fail together.";
  const closed =
    figures.status.pools.some((pool) => !pool.takes_writes) &&
    "Too few disks of a pool take writes. Add disks, or bring them back.";
  return [closed, ofObjects(figures), ...margins(figures.status), shared].filter(Boolean);
}

/** @param {Figures} figures */
function ofObjects({ status, heal }) {
  if (heal?.unreadable) return "Objects are stored as blobs. Bring the missing disks back before you replace any.";
  if (heal?.can_lose?.[0]) return "One more failed disk can make objects unreadable.";
  if (endangeredBlobs(heal)) return "At the last count, all objects were readable.";
  return (status.may_fail === null || healerDoubts()) && "The number of disks that may fail is unknown.";
}

/** @param {Figures["status"]} status */
function margins({ may_fail, disks }) {
  if (may_fail === null || healerDoubts()) return [];
  const more = disks.some(isAway) ? "more " : "";
  /** @param {keyof import("./figures.js").Tolerance} without */
  const numbers = (without) =>
    `${count(may_fail.disks[without].count, `${more}disk`)}, ${count(may_fail.nodes[without].count, `${more}node`)} or ${count(may_fail.zones[without].count, `${more}zone`)}`;
  const { weakest, remedy } = may_fail.disks.without_loss;
  return [
    `Objects survive the loss of ${numbers("without_loss")}.`,
    `Requests go on after the loss of ${numbers("without_pause")}.`,
    `Weakest part: ${weakest}. To survive more, ${remedy}.`,
  ];
}

/** @param {Figures["status"]} status */
function sharedDevices(status) {
  return devices(status).filter((disks) => disks.length > 1);
}

/**
 * @param {import("./runbooks.js").Runbook} runbook
 * @returns {Verdict}
 */
function verdictFor({ isGrave, title, short }) {
  return { tone: isGrave ? "bad" : "warning", title, short };
}

/**
 * @param {string} limit
 * @param {string} short
 * @returns {Verdict}
 */
function intactBut(limit, short) {
  return { tone: "info", title: `All data is intact, but ${limit}`, short };
}
