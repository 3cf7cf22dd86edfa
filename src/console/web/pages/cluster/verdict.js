// Decides the one sentence about the cluster. It says "safe" only if every figure is known and agrees.

import { count } from "../../lib/format.js";
import { devices, endangeredBlobs, healerDoubts, isAway, membersMayFail } from "./figures.js";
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
  const spare = status.disks_may_fail;
  if (spare === null || healerDoubts()) return UNKNOWN_VERDICT;
  const closed = status.pools.find((pool) => !pool.takes_writes);
  if (closed) return { tone: "bad", title: `The pool ${closed.class} takes no writes`, short: "Writes refused" };
  if (spare === 0) return intactBut("a disk failure can lose data", "No redundancy");
  if (membersMayFail(status) < 1) return intactBut("one failed metadata member stops requests", "Fragile metadata");
  const shared = sharedDevices(status);
  if (shared.length > 0)
    return intactBut(`${shared.flat().length} disks share ${count(shared.length, "device")}`, "Disks share a device");
  const [holders, spareHolders] = [membersOnDisks(status), membersMayFail(status)];
  const bound =
    holders && spareHolders < spare ? `, but only ${spareHolders} of the ${holders} that hold metadata` : "";
  return {
    tone: "good",
    title: `All data is safe; ${bound ? "" : "any "}${count(spare, "disk")} may fail${bound}`,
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
 * Says which further failures the objects and the metadata survive.
 * @param {Figures} figures
 */
export function tolerances(figures) {
  const shared = sharedDevices(figures.status).length > 0 && "Some disks share a device, and would fail together.";
  const closed =
    figures.status.pools.some((pool) => !pool.takes_writes) &&
    "Too few disks of a pool take writes. Add disks, or bring them back.";
  return [closed, ofObjects(figures), shared, ofMetadata(figures.status)].filter(Boolean);
}

/** @param {Figures} figures */
function ofObjects({ status, heal }) {
  if (heal?.unreadable) return "Objects are stored as blobs. Bring the missing disks back before you replace any.";
  if (heal?.can_lose?.[0]) return "One more failed disk can make objects unreadable.";
  if (endangeredBlobs(heal)) return "At the last count, all objects were readable.";
  if (status.disks_may_fail === null || healerDoubts()) return "The number of disks that may fail is unknown.";
  if (status.disks_may_fail === 0) return "Objects may not survive the loss of a disk.";
  return `Objects survive the loss of ${count(status.disks_may_fail, status.disks.some(isAway) ? "more disk" : "disk")}.`;
}

/** @param {Figures["status"]} status */
function ofMetadata(status) {
  const spare = membersMayFail(status);
  if (spare < 0) return "A shard of the metadata lacks a working majority.";
  if (spare === 0) return "The metadata stops if one of its working members fails.";
  const lost = count(spare, membersOnDisks(status) ? "metadata disk" : "metadata member");
  return `Requests fail if more than ${lost} ${spare === 1 ? "goes" : "go"} down.`;
}

/**
 * Counts the metadata members inside `cairn server`, which live on its data disks. Only they have no address.
 * @param {Figures["status"]} status
 */
function membersOnDisks({ nodes }) {
  return nodes.filter(({ role, address }) => role === "metadata" && !address).length;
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
