// The shards of the metadata, with their leaders and members.

import { h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { badge, card } from "../../ui/layout.js";
import { table } from "../../ui/table.js";

/** @typedef {import("./figures.js").Member} Member */

/** @param {import("./figures.js").Status} status */
export function shardsCard({ shards, nodes }) {
  if (shards.length === 0) return card({ title: "Metadata shards", text: "Their state is unknown." });
  // A member inside `cairn server` has no address, and a long path as its name.
  const nameOf = (/** @type {number} */ id) =>
    nodes.find(({ node, address }) => node === id && address)?.name ?? `node ${id}`;
  const describe = (/** @type {Member} */ member) =>
    troubleOf(member) ? `${nameOf(member.node)} (${troubleOf(member)})` : nameOf(member.node);
  const led = shards.filter(({ leader }) => leader !== null);
  // The learner of a sole voter never gets a vote.
  const whole = led.filter(({ members }) => members.every((member) => member.is_in_step || !troubleOf(member)));
  const text = `${led.length} of ${shards.length} have a leader, and ${whole.length} have all their members.`;
  const list = table("Shards", shards, [
    { title: "Shard", kind: "short", cell: ({ shard }) => (shard === 0 ? "Shard 0 (root)" : `Shard ${shard}`) },
    { title: "Leader", kind: "short", cell: ({ leader }) => (leader === null ? badge("none", "bad") : nameOf(leader)) },
    { title: "Members", cell: ({ members }) => members.map(describe).join(", ") },
    { title: "Greatest lag", kind: "number", cell: ({ members }) => count(greatestLag(members), "entry", "entries") },
  ]);
  return card({ title: "Metadata shards", text }, h("details", {}, h("summary", {}, "Show each shard"), list));
}

/** @param {Member} member */
function troubleOf(member) {
  return member.failure || (member.is_catching_up && "catching up") || (member.is_learner && "no vote");
}

/** @param {Member[]} members */
function greatestLag(members) {
  const lags = members.flatMap((member) => member.lag_entries ?? []);
  return lags.length > 0 ? Math.max(...lags) : null;
}
