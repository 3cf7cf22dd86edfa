// Looks at a source before a start, as `cairn migrate from` does, and shows the result. It changes nothing.

import { admin } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { count, size } from "../../lib/format.js";
import { mapFew } from "../../lib/tasks.js";
import { badge } from "../../ui/layout.js";
import { messageOf } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { named, PATIENT, points } from "../services/parts.js";
import { settingText } from "./proof.js";

/**
 * @typedef {{selection: {source: string, target?: string, account?: string}, write_back: boolean, again: boolean}} Start
 * @typedef {{keys: number, versions: number, bytes: number, left_out: number, target: string,
 *   settings: import("./proof.js").Setting[], concerns: Record<string, {count: number, first_keys: string[]}>,
 *   reservations?: {text: string}[]}} BucketPlan
 * @typedef {object} Candidate a bucket of the source
 * @property {string} name
 * @property {Start} start
 * @property {string} standing
 * @property {boolean} canStart
 * @property {{kind: string, text: string}[]} effects those that cannot be undone
 * @property {string[]} remarks
 * @property {BucketPlan} [plan]
 * @property {boolean} [isCounted] whether `plan` has counted the bucket to its end
 */

/** After this time, no further bucket is counted. The migration counts them all later. */
const GLANCE_MILLISECONDS = 20_000;
/** @type {Record<string, [string, import("../../ui/notice.js").Tone?]>} */
const STANDINGS = {
  new: ["new"],
  existing: ["exists", "info"],
  migrating: ["migrating", "info"],
  finished: ["finished", "good"],
  "left-out": ["cannot start", "bad"],
};
/** @type {Record<string, string>} */
const CONCERNS = {
  "invalid-key": "Versions that are set aside, because Cairn refuses their key",
  unreadable: "Links and other entries that cannot be read, and are set aside",
  archived: "Archived versions, which are set aside unless they are restored",
  "unknown-class": "Versions of an unknown class, which get the default class",
  "other-id": "Versions that get another id, because requests could not name theirs",
  "unknown-size": "Objects of unknown size, which the plan does not include",
  "in-target": "Keys that the target has already, whose objects there stay current",
};

/**
 * Examines one source. Fails as its start would.
 * @param {Start} start
 */
export async function surveyOne(start) {
  return [await examine(start.selection.source, start, { among_all: false, counts: true })];
}

/**
 * Examines each bucket of a remote. A bucket that cannot start does not stop the others.
 * @param {Start} all its source is the name of a remote
 * @param {(text: string) => void} report
 */
export async function surveyAll(all, report) {
  const remote = all.selection.source;
  /** @type {[{buckets: string[]}, {migrations: import("./migrations.js").Migration[]}]} */
  const [{ buckets }, { migrations }] = await Promise.all([
    admin("migration/buckets", { remote }, PATIENT),
    admin("migration/status", {}),
  ]);
  const began = Date.now();
  let done = 0;
  return mapFew(buckets, async (name) => {
    report(`${count(done++)} of ${count(buckets.length, "bucket")} examined…`);
    const start = { ...all, selection: { ...all.selection, source: `${remote}/${name}` } };
    /** @type {(standing: string, remark: string) => Candidate} */
    const untouched = (standing, remark) => ({
      name,
      start,
      standing,
      canStart: false,
      effects: [],
      remarks: [remark],
    });
    const renamed = migrations.find((one) => isRenamed(one, start.selection.source, name));
    if (renamed) return untouched(renamed.ended ? "finished" : "migrating", `Its target is ${renamed.bucket}`);
    const counts = Date.now() - began < GLANCE_MILLISECONDS;
    return examine(name, start, { among_all: true, counts }).catch((error) => untouched("left-out", messageOf(error)));
  });
}

/** @type {(migration: import("./migrations.js").Migration, source: string, name: string) => boolean} */
function isRenamed({ bucket, prefix, source, state, options }, wanted, name) {
  const isInPlace = bucket.split(":").at(-1) === name && !prefix;
  return source === wanted && !isInPlace && state !== "cancelled" && !options?.includes("restore");
}

/**
 * @param {string} name
 * @param {Start} start
 * @param {{among_all: boolean, counts: boolean}} how
 * @returns {Promise<Candidate>}
 */
async function examine(name, start, { among_all, counts }) {
  const { standing, reason, effects } = await admin("migration/preview", { start, among_all }, PATIENT);
  const isFresh = standing === "new" || standing === "existing";
  const remarks = reason && standing !== "finished" ? [`It cannot start: ${reason.replace(`${name}: `, "")}`] : [];
  // A repeated start completes an interrupted one.
  const candidate = { name, start, standing, canStart: isFresh || standing === "migrating", effects, remarks };
  if (!isFresh || !counts) return candidate;
  const { buckets, notes, next } = await admin("migration/plan", { selection: start.selection }, PATIENT);
  const [plan] = buckets;
  return { ...candidate, plan, isCounted: !next, remarks: [...remarks, ...notes, ...(plan ? remarksOf(plan) : [])] };
}

/** @param {BucketPlan} plan */
function remarksOf({ settings, left_out, versions, concerns, reservations = [] }) {
  return [
    ...settings.map(settingText),
    left_out > 0 && `The options leave out ${count(left_out, "version")}`,
    versions === 0 && "No object is selected, or the source has none",
    ...Object.entries(concerns).map(
      ([kind, found]) => `${CONCERNS[kind] ?? kind}: ${count(found.count)} (${found.first_keys.join(", ")})`,
    ),
    ...reservations.map(({ text }) => text),
  ].filter((text) => typeof text === "string");
}

/**
 * @param {Candidate[]} candidates
 * @param {Set<Candidate>} chosen follows the check boxes
 */
export function planTable(candidates, chosen) {
  const box = (/** @type {Candidate} */ one) => {
    const onchange = () => chosen.delete(one) || chosen.add(one);
    const attributes = { checked: chosen.has(one), disabled: !one.canStart, "aria-label": `Move ${one.name}` };
    return h("label", { class: "check" }, h("input", { type: "checkbox", onchange, ...attributes }), named(one.name));
  };
  /** @type {(show: (plan: BucketPlan) => string) => (one: Candidate) => string} */
  const figure = (show) => (one) => (one.plan ? `${show(one.plan)}${one.isCounted ? "" : "+"}` : "not counted");
  const standingOf = (/** @type {Candidate} */ { standing, plan, name }) => [
    badge(...(STANDINGS[standing] ?? [standing])),
    plan && plan.target !== name && h("p", { class: "hint" }, plan.target),
  ];
  const list = table("Plan", candidates, [
    { title: "Source", cell: box },
    { title: "In Cairn", cell: standingOf },
    { title: "Versions", kind: "number", cell: figure((plan) => count(plan.versions)) },
    { title: "Size", kind: "number", cell: figure((plan) => size(plan.bytes)) },
  ]);
  const isCut = candidates.some((one) => one.plan && !one.isCounted);
  return [list, isCut && h("p", { class: "hint" }, "A count with + was cut short. The migration counts to the end.")];
}

/**
 * Lists each text once, with the buckets that it concerns.
 * @param {Candidate[]} candidates
 * @param {(one: Candidate) => string[]} textsOf
 */
export function mergedPoints(candidates, textsOf) {
  const pairs = candidates.flatMap((one) => [...new Set(textsOf(one))].map((text) => ({ name: one.name, text })));
  const lines = [...Map.groupBy(pairs, ({ text }) => text)].map(([text, alike]) => {
    const more = alike.length > 3 ? ` and ${count(alike.length - 3)} more` : "";
    const names = alike.slice(0, 3).map(({ name }) => name);
    const whose = alike.length === candidates.length ? "all buckets" : names.join(", ") + more;
    return candidates.length > 1 ? `For ${whose}: ${text}` : text;
  });
  return points(lines);
}
