// The raw space of the cluster, and its pools.

import { h } from "../../lib/dom.js";
import { count, size } from "../../lib/format.js";
import { badge, card, facts } from "../../ui/layout.js";
import { devices, isAway } from "./figures.js";

/** @param {import("./figures.js").Status} status */
export function capacityCard(status) {
  const disks = status.disks.filter((disk) => !isAway(disk));
  // Each directory reports the size and the free space of its whole file system.
  const distinct = devices({ ...status, disks }).map(asOneDisk);
  const [all, free] = [sum(distinct, "capacity_bytes"), sum(distinct, "free_bytes")];
  const used = sum(disks, "used_bytes");
  const other = all === null ? null : Math.max(all - Number(free) - Number(used), 0);
  const away = status.disks.length - disks.length;
  const share = all && free !== null ? (1 - free / all).toFixed(2) : null;
  return card(
    { title: "Capacity" },
    h("p", { class: "key-figure" }, h("strong", {}, size(free)), all !== null && ` free of ${size(all)}`),
    share && h("progress", { value: share, "aria-label": "Used space" }),
    facts([["Data and parity", size(used)], ["Other used space", size(other)], ...status.pools.map(poolFact)]),
    h(
      "p",
      { class: "hint" },
      "Small objects are kept in the metadata, and do not count as data.",
      status.disks.length > 1 && " Parity also takes a part of the free space.",
      distinct.length < disks.length && " A device with several disks counts once.",
      away > 0 && ` The space of ${count(away, "disk")} is unknown, and left out.`,
    ),
  );
}

/**
 * A ZFS dataset leaves the data of the pool's other datasets out of its size, so that data is added.
 * @param {import("./figures.js").DiskLine[]} disks of one device
 */
function asOneDisk(disks) {
  const [first] = disks;
  let data = 0;
  for (const disk of disks) data += Math.min(disk.used_bytes, disk.capacity_bytes - disk.free_bytes);
  return { ...first, capacity_bytes: Math.max(first.capacity_bytes, first.free_bytes + data) };
}

/**
 * @param {import("./figures.js").Pool} pool
 * @returns {[string, import("../../lib/dom.js").Child]}
 */
function poolFact(pool) {
  const shape = `${pool.geometry} across ${pool.across}, on ${count(pool.disks.length, "disk")} `;
  return [pool.class, [shape, !pool.takes_writes && badge("takes no writes", "bad")]];
}

/**
 * @param {import("./figures.js").DiskLine[]} disks
 * @param {"capacity_bytes" | "free_bytes" | "used_bytes"} field
 */
function sum(disks, field) {
  return disks.length > 0 ? disks.reduce((bytes, disk) => bytes + disk[field], 0) : null;
}
