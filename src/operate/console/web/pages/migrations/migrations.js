// The page Migrations: the figures of `cairn migrate status`, and the buttons for the other commands.

import { admin } from "../../api/services.js";
import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { count, duration, size, time } from "../../lib/format.js";
import { badge, card, empty, facts, pageHead } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { view } from "../../ui/view.js";
import { sentence } from "../cluster/runbooks.js";
import { adminButton } from "../services/parts.js";
import { checkSources } from "./last-check.js";
import { askAndOrder } from "./orders.js";
import { copiesOf, proofDetails } from "./proof.js";
import { startMigration } from "./start.js";

/** @import {Copies, Proof} from "./proof.js" */

/**
 * @typedef {{bucket: string, prefix: string, source: string, state: string, problem: string | null, started: string,
 *   ended: string | null, write_back: boolean, last_pass_ended: string | null, copied_versions: number,
 *   copied_bytes: number, done_versions: number, done_bytes: number, total_versions: number | null,
 *   total_bytes: number | null, versions_per_second: number, bytes_per_second: number, seconds_left: number | null,
 *   set_aside: number, conflicts: number, failures: {key: string, kind: string, reason: string}[],
 *   bytes_per_second_limit: number | null, requests_per_second_limit: number | null,
 *   hidden?: Copies, needs_hidden_choice?: boolean, proof: Proof | null, proof_is_outdated: boolean,
 *   complete_pass: number, options?: string[],
 *   write_back_status?: {state: string, reason: string | null, lag_versions: number} | null}} Migration
 */

/** @type {Record<string, [import("../../ui/notice.js").Tone, string]>} the tone and the meaning of each state */
const STATES = {
  starting: ["info", "The bucket is being prepared"],
  copying: ["info", "The first pass copies the source"],
  following: ["good", "Passes copy new changes. Once nobody writes to the source, finish the migration"],
  paused: ["warning", "No pass runs until the migration is resumed"],
  suspended: ["bad", "The metadata was restored. Resume or cancel the migration"],
  stopped: ["bad", "Remove the cause, then resume the migration"],
  held: ["bad", "The source has lost many keys. Passes still copy, and clients see all copies until you decide"],
  finishing: ["info", "The last pass runs"],
  verifying: ["info", "Both sides are being compared"],
  detaching: ["info", "The bucket is being detached from its source"],
};
/** @type {Record<string, ("Pause" | "Resume" | "Verify" | "Finish" | "Cancel")[]>} the buttons of each state */
const VERBS = {
  starting: ["Cancel"],
  copying: ["Pause", "Finish", "Cancel"],
  following: ["Pause", "Verify", "Finish", "Cancel"],
  paused: ["Resume", "Cancel"],
  suspended: ["Resume", "Cancel"],
  stopped: ["Resume", "Cancel"],
  held: ["Resume", "Verify", "Finish", "Cancel"],
  finishing: ["Pause", "Cancel"],
  verifying: ["Pause", "Cancel"],
};

export function migrationsPage() {
  const start = () => startMigration(() => shown.reload());
  const actions = adminButton("Start a migration", start, { kind: "primary", icon: "plus" });
  const head = pageHead({ title: "Migrations", actions });
  const text = "Only administrators and viewers see migrations. Ask an administrator for such a role.";
  if (!session().mark) return [head, empty({ icon: "lock", title: "You may not see this page", text })];
  /** @type {import("../../ui/view.js").View} */
  const shown = view({
    load: (signal) => admin("migration/status", {}, { signal }),
    render: ({ migrations }) => sections(migrations, () => shown.reload()),
    everySeconds: 3,
  });
  return [head, shown];
}

/**
 * @param {Migration[]} migrations
 * @param {() => unknown} refresh
 */
function sections(migrations, refresh) {
  const text = "A migration moves the buckets of another S3 server, an Azure container or a folder into Cairn.";
  if (migrations.length === 0) return empty({ icon: "download", title: "No bucket is being migrated", text });
  const ended = migrations.filter(({ state }) => state === "finished" || state === "cancelled");
  const isCalm = (/** @type {Migration} */ one) => Number(!one.problem && !hasFindings(one));
  const open = migrations.filter((one) => !ended.includes(one)).sort((one, other) => isCalm(one) - isCalm(other));
  return [open.map((migration) => migrationCard(migration, refresh)), ended.length > 0 && endedCard(ended)];
}

/** @param {Migration} migration */
function hasFindings({ set_aside, conflicts, needs_hidden_choice }) {
  return set_aside + conflicts > 0 || needs_hidden_choice;
}

/**
 * @param {Migration} migration
 * @param {() => unknown} refresh
 */
function migrationCard(migration, refresh) {
  const { bucket, state, problem } = migration;
  const [tone, meaning] = STATES[state] ?? [];
  const isClouded = tone === "good" && (problem || hasFindings(migration));
  const actions = [badge(state, isClouded ? "warning" : tone), orderButtons(migration, refresh)];
  return card(
    { title: placeOf(migration), text: meaning && sentence(meaning), actions },
    problem && notice(tone === "bad" ? "bad" : "warning", h("p", {}, sentence(problem))),
    choiceNotice(migration),
    writeBackNotice(migration),
    progressBar(migration),
    h("div", { class: "columns" }, progressFacts(migration), generalFacts(migration)),
    failureList(migration),
    migration.proof && [h("h3", {}, "Proof"), proofDetails(bucket, migration.proof)],
    reservationList([migration]),
  );
}

/** @param {Migration} migration */
function choiceNotice({ state, needs_hidden_choice }) {
  // The problem of a held migration names the choices already.
  if (!needs_hidden_choice || state === "held") return null;
  return notice("warning", "The last finish has met more hidden copies than it may free. Finish again, and decide.");
}

/** @param {Migration} migration */
function writeBackNotice({ bucket, source, write_back, write_back_status: status }) {
  if (!write_back) return null;
  const effect = `A delete in ${bucket} also deletes at ${source}, until the bucket's replication rule is deleted.`;
  const lag = status
    ? `Write-back is ${status.state.replace("-", " ")}, and ${count(status.lag_versions, "change waits", "changes wait")}.`
    : "";
  const reason = status?.reason && h("p", {}, sentence(status.reason));
  return notice(status?.state === "in-step" ? "info" : "warning", h("p", {}, `${effect} ${lag}`), reason);
}

/**
 * Shows each reservation of the proofs once. Among several migrations, it names the buckets.
 * @param {Migration[]} migrations
 */
function reservationList(migrations) {
  /** @type {Map<string, string[]>} */
  const buckets = new Map();
  for (const { bucket, proof } of migrations) {
    for (const { text } of proof?.reservations ?? []) buckets.set(text, [...(buckets.get(text) ?? []), bucket]);
  }
  if (buckets.size === 0) return null;
  const lines = [...buckets].map(([text, names]) => {
    const whose = names.length === migrations.length ? "All buckets" : names.join(", ");
    return h("p", {}, migrations.length > 1 && h("strong", {}, `${whose}: `), sentence(text));
  });
  return [h("h3", {}, "Reservations of the proof"), lines];
}

/** @param {Migration} migration */
function placeOf({ bucket, prefix }) {
  return prefix ? `${bucket}/${prefix}` : bucket;
}

/**
 * @param {Migration} migration
 * @param {() => unknown} refresh
 */
function orderButtons({ bucket, state }, refresh) {
  const id = `migration-${bucket}`;
  return (VERBS[state] ?? []).map((verb, index) => {
    const action = async () => {
      const isHarmless = verb === "Pause" || (verb === "Resume" && state === "paused");
      await (isHarmless ? admin(`migration/${verb.toLowerCase()}`, { bucket }) : askAndOrder(verb, bucket));
      await refresh();
      // "Resume" takes the place of "Pause", and so its focus.
      if (document.activeElement?.localName === "cairn-view") document.getElementById(id)?.focus();
    };
    const made = adminButton(verb, action, { label: `${verb} ${bucket}` });
    return made && index === 0 ? Object.assign(made, { id }) : made;
  });
}

/**
 * Shows the share of the versions or of the bytes, whichever is further behind.
 * @param {Migration} migration
 */
function progressBar({ done_versions, done_bytes, total_versions, total_bytes }) {
  if (!total_versions) return null;
  const value = Math.min(1, done_versions / total_versions, total_bytes ? done_bytes / total_bytes : 1);
  return h("progress", { max: 1, value, "aria-label": "Progress of this pass" });
}

/** @param {Migration} migration */
function progressFacts(migration) {
  const { total_versions, total_bytes, state, seconds_left, hidden } = migration;
  const sight = state === "held" ? "Clients still see them" : "They are hidden until the finish";
  const isDue = seconds_left !== null || ["copying", "finishing", "verifying"].includes(state);
  // A later pass begins at 0, although the copies are there.
  const [versions, data] = migration.last_pass_ended ? ["Versions compared", "Data compared"] : ["Versions", "Data"];
  return facts([
    [versions, [count(migration.done_versions), total_versions !== null && ` of ${count(total_versions)}`]],
    [data, [size(migration.done_bytes), total_bytes !== null && ` of ${size(total_bytes)}`]],
    ["Rate", `${count(Math.round(migration.versions_per_second), "version")}/s, ${size(migration.bytes_per_second)}/s`],
    isDue && ["Time left", duration(seconds_left)],
    ["Copied in all", copiedOf(migration)],
    hidden !== undefined && hidden.versions > 0 && ["Gone from the source", `${copiesOf(hidden)}. ${sight}.`],
  ]);
}

/** @param {Migration} migration */
function generalFacts(migration) {
  const { bytes_per_second_limit: bytes, requests_per_second_limit: requests, last_pass_ended } = migration;
  const limits = [bytes && `${size(bytes)}/s`, requests && `${count(requests, "request")}/s`].filter(Boolean);
  return facts([
    ["Source", [sourceOf(migration), migration.write_back && ", with write-back"]],
    ["Started", time(migration.started)],
    ["Last whole pass", last_pass_ended ? time(last_pass_ended) : "none"],
    ["Limits", limits.join(", ") || "none"],
    ["Proof", proofOf(migration)],
  ]);
}

/** @param {Migration} migration */
function failureList({ bucket, set_aside, conflicts, failures }) {
  const counts = [set_aside && `${count(set_aside, "key")} set aside`, conflicts && count(conflicts, "conflict")];
  const rest = sentence(`These are the first ones. “Verify” or \`cairn migrate verify ${bucket}\` reports all`);
  if (!counts.some(Boolean)) return null;
  const list = table(`Failures of ${bucket}`, failures, [
    { title: "Key", cell: ({ key }) => h("span", { class: "name" }, key) },
    { title: "Reason", cell: ({ kind, reason }) => `${kind === "conflict" ? "Conflict" : "Set aside"}: ${reason}` },
  ]);
  list.classList.add("halves");
  return [
    h("h3", {}, counts.filter(Boolean).join(", ")),
    list,
    failures.length < set_aside + conflicts && h("p", { class: "hint" }, rest),
  ];
}

/** @param {Migration[]} migrations */
function endedCard(migrations) {
  const list = table("Ended migrations", migrations, [
    { title: "Bucket", cell: (migration) => h("strong", { class: "name" }, placeOf(migration)) },
    { title: "Source", cell: sourceOf },
    { title: "State", kind: "short", cell: ({ state }) => state },
    { title: "Proof", kind: "short", cell: proofOf },
    { title: "Ended", kind: "short", cell: ({ ended }) => time(ended) },
    { title: "Copied", kind: "number", cell: copiedOf },
  ]);
  const text = "Before you give up a source, check it for buckets and writes that have not moved, and take a backup.";
  const head = { title: "Ended", text, actions: adminButton("Check the sources", checkSources) };
  return card(head, list, migrations.map(writeBackNotice), migrations.map(hiddenFate), reservationList(migrations));
}

/**
 * Tells what `finish` has done with the hidden copies.
 * @param {Migration} migration
 */
function hiddenFate({ bucket, proof }) {
  const hidden = proof?.hidden;
  if (!hidden?.versions || hidden.fate === "hidden") return null;
  const fate =
    hidden.fate === "kept" ? "kept them as ordinary objects" : `freed ${count(hidden.freed_versions, "version")}`;
  return h(
    "p",
    {},
    h("strong", {}, `${bucket}: `),
    `The source no longer had ${copiesOf(hidden)}. The finish ${fate}.`,
  );
}

/** @param {Migration} migration */
function sourceOf({ source }) {
  return h("span", { class: "name" }, source);
}

/** @param {Migration} migration */
function copiedOf({ copied_versions, copied_bytes }) {
  return `${count(copied_versions, "version")}, ${size(copied_bytes)}`;
}

/** @param {Migration} migration */
function proofOf({ state, proof, proof_is_outdated }) {
  if (!proof) return "none";
  if (proof_is_outdated) return badge("outdated", "warning");
  if (!proof.equal && proof.accepted) {
    return badge(`not equal, ${count(proof.accepted, "finding")} accepted`, state === "finished" ? "warning" : "bad");
  }
  if (!proof.equal) return badge("not equal", "bad");
  if (proof.kept) return badge(`${count(proof.kept.count, "key")} not restored`, "warning");
  return proof.reservations?.length ? badge("equal, with reservations", "warning") : badge("equal", "good");
}
