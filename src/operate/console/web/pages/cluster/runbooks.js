// The essential steps of docs/operate/runbooks.md for each kind of problem in src/meta/jobs/problem.rs.

import { h } from "../../lib/dom.js";
import { manualLink } from "../../ui/about.js";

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
      "Only if their data is gone for good, follow “The majority is lost” from the runbook.",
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
      "Otherwise mount an empty disk in its place, which is a step outside the console. Then replace the disk.",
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
  tier_lost_object: {
    title: "A tier has lost objects",
    short: "Objects lost",
    isGrave: true,
    manual: "runbooks.md#CairnTierLostObject",
    steps: [
      "Stop whatever changes the tier's bucket, and run `cairn admin tier check` for the tier.",
      "Put each object back from a backup of that bucket. If no copy exists, delete the lost version.",
    ],
  },
  uploads_refused: {
    title: "Uploads are refused",
    short: "Writes refused",
    isGrave: true,
    manual: "capacity.md#More disks and nodes",
    steps: ["Bring the missing disks back, make room on full ones, or add disks."],
  },
  metadata_device_full: {
    title: "A device of the metadata is full",
    short: "Metadata full",
    isGrave: true,
    manual: "runbooks.md#CairnMetadataDeviceFull",
    steps: ["Enlarge the device, or delete other programs' files from it.", "Never delete files in Cairn's directory."],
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
      "Mend the named cause. The runbook leads to the steps for each one.",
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
  certificate_expires: {
    title: "A certificate is near its end",
    short: "Certificate expires",
    manual: "runbooks.md#CairnCertificateExpires",
    steps: ["Renew the named certificate. Requests fail once it has expired."],
  },
  requests_fail: {
    title: "Requests fail",
    short: "Requests fail",
    manual: "runbooks.md#CairnRequestsFail",
    steps: ["Mend the other problems first.", "Then read the warnings in the gateway's log."],
  },
  replicas_differ: {
    title: "Replicas differ from their source",
    short: "Replicas differ",
    manual: "replication.md#When something goes wrong",
    steps: ["Run `cairn admin replication status`, and follow its advice."],
  },
  replication_late: {
    title: "Replication is late or fails",
    short: "Replication late",
    manual: "runbooks.md#CairnReplicationLate",
    steps: [
      "Look at the state under Replication.",
      "Mend the network or the destination. Replication resumes by itself.",
    ],
  },
  backup_failed: {
    title: "The metadata has no recent backup",
    short: "Backup failed",
    manual: "runbooks.md#CairnBackupFailed",
    steps: ["Mend the named cause.", "Then run `cairn admin job run backup --wait`."],
  },
  cluster_key: {
    title: "A process has the cluster key only in its memory",
    short: "Cluster key",
    manual: "cluster-key.md#A key file is gone",
    steps: ["Do not stop the process.", "Put its key file back, or rotate the key with `--new-key-file`."],
  },
  tier_unavailable: {
    title: "A tier does not answer",
    short: "Tier unavailable",
    manual: "runbooks.md#CairnTierUnavailable",
    steps: ["Check the tier under Services, or with `cairn admin tier check`. Both show the server's answer."],
  },
  events_lost: {
    title: "Events are lost",
    short: "Events lost",
    manual: "runbooks.md#CairnEventsLost",
    steps: ["Repair the target, and let its receiver catch up from a listing."],
  },
  journal_incomplete: {
    title: "A journal lacks changes",
    short: "Journal incomplete",
    manual: "runbooks.md#CairnJournalIncomplete",
    steps: ["Programs that replay the journal must begin again from a listing."],
  },
  disk_damage: {
    title: "A disk has had damaged data",
    short: "Disk damage",
    manual: "runbooks.md#CairnDiskDamage",
    steps: ["Cairn rebuilds the data by itself.", "If the disk has damage again, drain it."],
  },
  disk_nearly_full: {
    title: "A disk is nearly full",
    short: "Disk nearly full",
    manual: "runbooks.md#CairnDiskNearlyFull",
    steps: ["Add disks, or delete objects, old versions and unfinished uploads."],
  },
  weak_tolerance: {
    title: "The cluster survives too few failures",
    short: "Weak tolerance",
    manual: "capacity.md#More disks and nodes",
    steps: ["Take the step that the message names."],
  },
  migration_held: {
    title: "A migration waits for a decision",
    short: "Migration held",
    manual: "migrate-trouble.md#When a migration needs you",
    steps: ["Open the page Migrations, and check why the migration is held."],
  },
  migration_failing: {
    title: "A migration fails",
    short: "Migration fails",
    manual: "migrate-trouble.md#When a migration needs you",
    steps: ["Open the page Migrations, and mend the cause of the error."],
  },
  events_set_aside: {
    title: "A target has refused events",
    short: "Events set aside",
    manual: "runbooks.md#CairnEventsSetAside",
    steps: ["Look at the refused events under Services.", "Repair the receiver and retry the events, or drop them."],
  },
  events_late: {
    title: "A target does not take its events",
    short: "Events late",
    manual: "runbooks.md#CairnEventsLate",
    steps: ["Look at the target under Services.", "Repair the target, or skip the refused event."],
  },
  job_fails: {
    title: "A background job fails",
    short: "Job fails",
    manual: "runbooks.md#CairnJobFailsForBuckets",
    steps: ["Mend the named cause.", "Then run the job again, under Jobs."],
  },
  limit_reached: {
    title: "A process is at one of its limits",
    short: "Limit reached",
    manual: "runbooks.md#CairnLimitReached",
    steps: ["Give the process more memory or connections, or add gateways."],
  },
  clock_drifts: {
    title: "A clock is wrong",
    short: "Clock drifts",
    manual: "runbooks.md#CairnClockDrifts",
    steps: ["Run `timedatectl` on the machine, and repair its time service."],
  },
  clock_jumped: {
    title: "The clock has jumped",
    short: "Clock jumped",
    manual: "doubts.md#When Cairn is in doubt",
    steps: ["Check the date on the machine, and correct it.", "If the date is right, run `cairn admin clock accept`."],
  },
  contested: {
    title: "A copy of this cluster has used one of its partners",
    short: "Copy at work",
    manual: "doubts.md#A copy of the cluster",
    steps: ["Find the copy, and stop it.", "Then run the command that the message names in the real cluster."],
  },
  rehearsal: {
    title: "This cluster is a rehearsal",
    short: "Rehearsal",
    manual: "doubts.md#When Cairn is in doubt",
    steps: ["Send no real clients here. Delete the copy when you are done."],
  },
  network_file_system: {
    title: "A data directory is on a network file system",
    short: "Network file system",
    manual: "status.md#Notices that stay",
    steps: ["Move the directory to a local disk.", "Until then, keep a copy of the data elsewhere."],
  },
  task_panicked: {
    title: "A task has ended because of a bug",
    short: "Task panicked",
    manual: "runbooks.md#CairnTaskPanicked",
    steps: ["Report the log's lines with `panicked`.", "Then restart the process."],
  },
  access_log_loses_lines: {
    title: "The access log loses lines",
    short: "Access log incomplete",
    manual: "runbooks.md#CairnAccessLogLosesLines",
    steps: ["Make room on the log's disk, or move the log to a faster one."],
  },
  upgrade_unfinished: {
    title: "An upgrade is not finished",
    short: "Upgrade unfinished",
    manual: "runbooks.md#CairnUpgradeUnfinished",
    steps: ["Run `cairn cluster upgrade status`.", "Then finish the upgrade, or roll it back."],
  },
};

/** @param {Runbook} runbook */
export function stepsOf({ steps, manual }) {
  const items = steps.map((step) => h("li", {}, sentence(step)));
  return [h("ol", {}, items), h("p", {}, manualLink("Read the runbook", manual))];
}

/**
 * Shows a message as a sentence, its parts in backticks as code, and the paths of the manual as links.
 * @param {string} text
 */
export function sentence(text) {
  const whole = text.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, ".");
  return whole.split("`").map((part, index) => (index % 2 ? h("code", {}, part) : withLinks(part)));
}

/** @param {string} text */
function withLinks(text) {
  const parts = text.split(/(?<= in )docs\/operate\/([\w-]+\.md(?:#[\w-]+)?)/);
  return parts.map((part, index) => (index % 2 ? manualLink("the manual", part) : part));
}
