// The essential steps of docs/operate/runbooks.md for each kind of problem in src/admin_listener/problems.rs.

import { h } from "../../lib/dom.js";

/** @typedef {{title: string, plural?: string, short: string, isGrave?: true, manual: string, steps: string[]}} Runbook */

/**
 * The most urgent kind comes first.
 * @type {Record<string, Runbook>}
 */
export const RUNBOOKS = {
  shard_without_leader: {
    title: "A part of the metadata has no leader",
    short: "Metadata down",
    isGrave: true,
    manual: "runbooks.md#CairnShardWithoutLeader",
    steps: [
      "Start the missing metadata nodes. More than half of them must run and reach each other.",
      "Only if their data is gone for good, follow “The majority is lost” in docs/operate/metadata.md.",
    ],
  },
  disk_missing: {
    title: "A disk is missing or cannot be read",
    plural: "disks are missing or cannot be read",
    short: "Disk missing",
    isGrave: true,
    manual: "runbooks.md#CairnDiskMissing",
    steps: [
      "If the disk still works, mount it. Cairn finds it within seconds.",
      "Otherwise mount an empty disk in its place, and replace it.",
    ],
  },
  node_down: {
    title: "A node does not answer",
    plural: "nodes do not answer",
    short: "Node down",
    isGrave: true,
    manual: "runbooks.md#CairnNodeDown",
    steps: [
      "Start the node, or check its network and its certificate.",
      "If the machine is lost, replace its disks or the metadata node.",
    ],
  },
  disk_down: {
    title: "A disk cannot be reached",
    plural: "disks cannot be reached",
    short: "Disk down",
    isGrave: true,
    manual: "disks.md#A disk or a storage node is down",
    steps: [
      "Bring its node back. The disk then gets the fragments that it missed.",
      "After `rebuild-after` (15 minutes by default), other disks rebuild its data if they can.",
    ],
  },
  disk_fenced: {
    title: "A disk has failed a write",
    plural: "disks have failed a write",
    short: "Disk fenced",
    manual: "runbooks.md#CairnDiskFenced",
    steps: [
      "Look for the cause in the kernel's log.",
      "Replace a failing device. If you have fixed the cause, such as a loose cable, admit the disk again.",
    ],
  },
  below_full_redundancy: {
    title: "Some data is below full redundancy",
    short: "Low redundancy",
    manual: "runbooks.md#CairnRedundancyNotRestored",
    steps: [
      "Do not stop any more nodes. If Healing shows progress, wait.",
      "Otherwise bring the missing disks back, or add disks.",
    ],
  },
  metadata_member: {
    title: "The metadata needs attention",
    short: "Check metadata",
    manual: "runbooks.md#CairnMetadataMemberFailed",
    steps: [
      "Stop no other node: the next failure may stop the cluster.",
      "Mend the named cause. docs/operate/metadata.md has the steps for each one.",
    ],
  },
  disk_full: {
    title: "A disk is full",
    plural: "disks are full",
    short: "Disk full",
    manual: "runbooks.md#CairnDiskNearlyFull",
    steps: [
      "Add disks, or delete objects, old versions and unfinished uploads.",
      "Look for other programs' files on the same file system.",
    ],
  },
  restore_unfinished: {
    title: "A restore of the metadata is unfinished",
    short: "Restore unfinished",
    manual: "runbooks.md#CairnRestoreUnfinished",
    steps: ["Run `cairn admin metadata check-restore`.", "Then run `cairn admin metadata finish-restore`."],
  },
  unknown: {
    title: "The state of the data is unknown",
    short: "State unknown",
    manual: "runbooks.md#CairnStatusUnknown",
    steps: [
      "If this lasts, run `cairn admin status` against each gateway.",
      "If only one gateway has the problem, check that it runs, and check its network.",
      "Otherwise start the missing metadata nodes, or mount their disks. More than half of them must run.",
    ],
  },
  moves_blocked: {
    title: "Data cannot move to other disks",
    short: "Moves blocked",
    manual: "capacity.md#Take a disk away",
    steps: ["Add disks, or bring the missing ones back.", "To stop a drain, admit its disk again."],
  },
  disk_slow: {
    title: "A device is slow",
    short: "Slow device",
    manual: "disks.md#Slow disks",
    steps: [
      "Look for a throttled volume, a failing device, or another program that uses the device.",
      "If one disk stays slow, drain it.",
    ],
  },
  job_overdue: {
    title: "A background job is overdue",
    plural: "background jobs are overdue",
    short: "Job overdue",
    manual: "runbooks.md#CairnJobOverdue",
    steps: [
      "Look at its state under Jobs. Resume it, start a replicator, or mend the cause of its error.",
      "If it is waiting or running, its process is down, hangs or has a wrong clock. Restart that process.",
    ],
  },
};

/** @param {Runbook} runbook */
export function stepsOf({ steps, manual }) {
  const [file, section] = manual.split("#");
  const items = steps.map((step) => h("li", {}, sentence(step)));
  return [h("ol", {}, items), h("p", { class: "hint" }, `Runbook: “${section}” in docs/operate/${file}`)];
}

/**
 * Shows a message as a sentence, and its parts in backticks as code.
 * @param {string} text
 */
export function sentence(text) {
  const whole = text.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, ".");
  return whole.split("`").map((part, index) => (index % 2 ? h("code", {}, part) : part));
}
