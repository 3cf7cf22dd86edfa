// The figures of `cairn admin heal status`.

import { h } from "../../lib/dom.js";
import { count, duration, size } from "../../lib/format.js";
import { badge, card, facts } from "../../ui/layout.js";
import { messageOf, notice } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { endangeredBlobs, healFeed, isAway } from "./figures.js";
import { sentence } from "./runbooks.js";

/** @typedef {import("./figures.js").Heal} Heal */

const NOTES_MAX = 5;

/** @param {import("./figures.js").Figures} figures */
export function healingCard({ status, heal }) {
  const blobs = endangeredBlobs(heal);
  const unit = `${blobs === null ? "number of blobs" : blobs === 1 ? "blob" : "blobs"} below full redundancy`;
  const silence = healFeed.error ? messageOf(healFeed.error) : "The healer is slow to answer";
  const notes = heal ? notesOf(heal, status) : [silence, "The console keeps trying"];
  if (blobs === 0 && notes.length === 0 && !heal?.left_bytes) notes.push("Nothing needs to be rebuilt");
  return card(
    { title: "Healing" },
    h("p", { class: "key-figure" }, h("strong", {}, count(blobs)), ` ${unit}`),
    heal && (!!blobs || heal.left_bytes > 0) && progressOf(heal),
    notes.slice(0, NOTES_MAX).map((note) => h("p", { class: "muted" }, sentence(note))),
    notes.length > NOTES_MAX && h("p", { class: "hint" }, sentence("`cairn admin heal status` lists more")),
  );
}

/** @param {Heal} heal */
export function stuckCard({ stuck }) {
  const text = sentence("Run `cairn admin heal verify` before you give an object up");
  const list = table("Blobs that cannot be rebuilt", stuck, [
    { title: "Key", cell: ({ key }) => h("span", { class: "name" }, key) },
    { title: "Bucket", cell: ({ bucket }) => bucket },
    { title: "Version", cell: ({ version }) => version ?? "unknown" },
    { title: "Reason", cell: ({ reason }) => reason },
  ]);
  list.classList.add("wide-first");
  return stuck.length > 0 && card({ title: "Cannot be rebuilt" }, notice("bad", text), list);
}

/** @param {Heal} heal */
function progressOf(heal) {
  const [isMoving, all] = [heal.left_bytes > 0, heal.rebuilt_bytes + heal.left_bytes];
  /** @type {[string, string][]} */
  const bySpare = Object.entries(heal.can_lose ?? {}).map(([spare, blobs]) => [
    `Can lose ${Number(spare) ? count(Number(spare), "more disk") : "no more disks"}`,
    count(blobs, "blob"),
  ]);
  return [
    isMoving && h("progress", { max: all, value: heal.rebuilt_bytes, "aria-label": "Rebuilt data" }),
    facts([
      ["Unreadable now", heal.unreadable ? badge(count(heal.unreadable, "blob"), "bad") : count(heal.unreadable)],
      ...bySpare,
      isMoving && ["Rebuilt", `${size(heal.rebuilt_bytes)} of ${size(all)}, at ${size(heal.bytes_per_second)}/s`],
      ["Time left", duration(isMoving ? heal.left_seconds : null)],
    ]),
  ];
}

/**
 * @param {Heal} heal
 * @param {import("./figures.js").Status} status
 */
function notesOf(heal, status) {
  const unchecked = heal.disks.filter((disk) => disk.unchecked).map(({ disk }) => disk);
  const gone = heal.disks.filter((disk) => disk.missing_minutes !== null || disk.state === "removed");
  const isBehind = status.disks.some((line) => isAway(line) && !gone.some(({ disk }) => disk === line.disk));
  const notes = [
    isBehind && "The count does not include the latest failure yet",
    heal.silent_shards.length > 0 && `These shards do not answer: ${heal.silent_shards.join(", ")}`,
    unchecked.length > 0 && `These disks are not yet compared with all others: ${unchecked.join(", ")}`,
    heal.awaits_voter && "Not healed yet: a shard of the metadata lacks a voter",
    heal.fewest_voters === null && "The voters of a shard are not counted yet",
    gone.some((disk) => disk.places > 0) && "Data is still assigned to missing or removed disks",
    heal.places_not_whole > 0 && "Disks are being filled",
  ];
  return [...notes.filter((note) => note !== false), ...heal.notices, ...heal.waits];
}
