// Shows whether events reach their targets: for the page Services, and for a bucket's notifications.

import { admin } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { count, time } from "../../lib/format.js";
import { confirmDialog } from "../../ui/dialog.js";
import { badge } from "../../ui/layout.js";
import { messageOf, notice, toast } from "../../ui/notice.js";
import { sentence } from "../cluster/runbooks.js";
import { adminButton, points, showOutcome } from "./parts.js";

/**
 * @typedef {{name: string, arn: string, kind: string, endpoint: string, topic: string, accounts: string[]}} Target
 * @typedef {{target: string, bucket: string, drops_events: boolean, paused?: boolean, waiting_changes: number,
 *   oldest_change: string | null, set_aside?: number, held: {key: string, reason: string}[],
 *   lost: {changes: number, from: string, to: string} | null}} Backlog
 */

/** A healthy target gets an event within seconds. */
const LATE_MILLISECONDS = 60_000;

/**
 * @param {Backlog[]} backlogs those of one target
 * @param {boolean} [isPartial] whether the server has left backlogs out
 */
export function deliveryBadge(backlogs, isPartial) {
  const [waiting, refused] = [sum(backlogs, "waiting_changes"), sum(backlogs, "set_aside")];
  if (backlogs.some((one) => one.drops_events)) return badge("Events are dropped", "bad");
  if (refused > 0) return badge(`${count(refused, "event")} refused`, "bad");
  if (backlogs.some((one) => one.held.length > 0)) return badge("Delivery fails", "bad");
  if (backlogs.some((one) => one.lost)) return badge("Events were lost", "warning");
  if (waiting > 0)
    return badge(count(waiting, "change waits", "changes wait"), backlogs.some(isLate) ? "warning" : "info");
  // Not green: a target that has got no event yet may well be down.
  return badge(isPartial ? "Unknown" : "Nothing waits");
}

/**
 * Explains each trouble of a target with a bucket.
 * @param {Backlog[]} backlogs
 * @param {import("./parts.js").Refresh} refresh
 */
export function deliveryTroubles(backlogs, refresh) {
  return [...Map.groupBy(backlogs, ({ target, bucket }) => `${target} ${bucket}`).values()].map((shards) => {
    const [{ target, bucket }] = shards;
    const texts = [...new Set(shards.flatMap(troublesOf))];
    const refused = sum(shards, "set_aside");
    const actions = refused > 0 && h("div", { class: "row" }, refusalButtons(shards[0], refused, refresh));
    const title = h("strong", {}, `From ${bucket} to ${target}`);
    return texts.length > 0 && notice("warning", title, points(texts.slice(0, 5)), actions);
  });
}

/** @param {Backlog} backlog */
function troublesOf(backlog) {
  const { drops_events, paused, held, lost, oldest_change } = backlog;
  const isUnexplained = isLate(backlog) && held.length === 0 && !paused;
  return [
    drops_events && "The target is removed, or closed to the bucket's account, so its events are dropped",
    paused && "The events wait, because the bucket's account is disabled",
    lost && `The events of ${count(lost.changes, "change")} from ${time(lost.from)} to ${time(lost.to)} are lost`,
    isUnexplained && `Changes have waited since ${time(oldest_change)}. A cluster needs a replicator to send events`,
    ...held.map(({ key, reason }) => `The event of “${key}” was not taken: ${reason}`),
  ].filter((text) => typeof text === "string");
}

/**
 * @param {Backlog} backlog
 * @param {number} refused
 * @param {import("./parts.js").Refresh} refresh
 */
function refusalButtons({ target, bucket }, refused, refresh) {
  const order = async (/** @type {string} */ verb, /** @type {string} */ outcome) => {
    const { events } = await admin(`target/${verb}`, { name: target, which: { all: true, bucket } });
    await refresh();
    toast(`${outcome}: ${count(events, "event")}.`);
  };
  const loss = `${target} never gets the events of ${bucket} that it has refused, at present ${count(refused)}.`;
  const drop = () =>
    confirmDialog(
      { title: "Drop the refused events?", submit: "Drop", action: () => order("drop", "Dropped") },
      h("p", {}, `${loss} The later events of their keys are then sent.`),
    );
  return [adminButton("Send again", () => order("retry", "Queued again")), adminButton("Drop refused events", drop)];
}

/** @param {string} name */
export async function testTarget(name) {
  const outcome = await admin("target/test", { name }).then(
    () => notice("good", "The target has taken a test event."),
    (error) => notice("bad", sentence(messageOf(error))),
  );
  showOutcome(`Test of ${name}`, outcome);
}

/** @param {Backlog} backlog */
function isLate({ waiting_changes, oldest_change }) {
  return waiting_changes > 0 && Date.now() - Date.parse(oldest_change ?? "") > LATE_MILLISECONDS;
}

/** @type {(backlogs: Backlog[], field: "waiting_changes" | "set_aside") => number} */
const sum = (backlogs, field) => backlogs.reduce((total, one) => total + (one[field] ?? 0), 0);
