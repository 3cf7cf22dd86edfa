// Reads the status and the healer's summary. The page and the mark in the sidebar share these requests.

import { ApiError } from "../../api/http.js";
import { admin } from "../../api/services.js";
import { sleep } from "../../lib/tasks.js";

/**
 * The used fields of `StatusPage` and `HealPage` in src/operate/admin_listener.
 * @typedef {{node: number, name: string, role: string, address: string, up: boolean}} NodeLine
 * @typedef {{disk: number, node: number, state: string, directory: string, device: string, capacity_bytes: number,
 *   free_bytes: number, used_bytes: number, missing_bytes: number, is_slow: boolean, unchecked_seconds: number}} DiskLine
 * @typedef {{node: number, lag_entries: number | null, failure: string | null, is_catching_up: boolean,
 *   is_learner: boolean, is_in_step: boolean}} Member
 * @typedef {{shard: number, leader: number | null, members: Member[]}} Shard
 * @typedef {{name: string, state: string, overdue: boolean, progress: Record<string, number>,
 *   last_success: string | null, failing: boolean, last_error: string | null, failed_buckets: Record<string, string>,
 *   requested: number, served: number}} Job
 * @typedef {{count: number, weakest: string, remedy: string}} Margin
 * @typedef {{without_loss: Margin, without_pause: Margin}} Tolerance
 * @typedef {{disks: Tolerance, nodes: Tolerance, zones: Tolerance}} MayFail
 * @typedef {{class: string, geometry: string, across: string, disks: number[], takes_writes: boolean}} Pool
 * @typedef {{to: string | null, taken: string | null, age_seconds: number | null, bytes: number | null,
 *   files: string[], downloaded?: string | null, downloaded_age_seconds?: number | null}} Backup
 * @typedef {{cluster: string | null, nodes: NodeLine[], disks: DiskLine[], shards: Shard[], pools: Pool[], jobs: Job[],
 *   degraded_blobs: number | null, may_fail: MayFail | null, problems: {kind: string, text: string}[],
 *   notices: {kind: string, text: string}[],
 *   upgrade: {release: string, can_roll_back: boolean} | null, backup: Backup | null}} Status
 * @typedef {{disk: number, node: number, node_name: string, directory: string, state: string, label: string,
 *   missing_minutes: number | null, places: number, places_not_whole: number, successors: number, unchecked: boolean,
 *   holds_metadata: boolean, awaits_restore: boolean}} DiskSummary
 * @typedef {{disks: DiskSummary[], nodes: {node: number, zone: string, held_minutes: number | null}[],
 *   unreadable: number | null, can_lose: Record<string, number> | null, silent_shards: number[],
 *   fewest_voters: number | null, awaits_voter: boolean, places_not_whole: number, rebuilt_bytes: number,
 *   left_bytes: number, bytes_per_second: number, left_seconds: number | null, notices: string[], waits: string[],
 *   stuck: {bucket: string, key: string, version: string | null, reason: string}[]}} Heal
 * @typedef {{status: Status, heal: Heal | null}} Figures
 */

const FRESH_MILLISECONDS = 10_000;
/** How long the status waits for the healer, which can take 15 s after an election. */
const HEAL_WAIT_MILLISECONDS = 700;

/**
 * The latest answer to one question. Sends `change` after each attempt.
 * @template Answer
 */
class Feed extends EventTarget {
  /** @type {Answer | null} */
  last = null;
  /** @type {unknown} */
  error = null;
  /** The end of the last attempt. */
  ended = 0;
  /** @type {Promise<Answer> | null} */
  running = null;

  /** @param {() => Promise<Answer>} read */
  constructor(read) {
    super();
    this.read = read;
  }

  get fresh() {
    return !this.error && Date.now() - this.ended < FRESH_MILLISECONDS ? this.last : null;
  }

  ask() {
    this.running ??= this.#attempt();
    return this.running;
  }

  async #attempt() {
    try {
      this.last = await this.read();
      this.error = null;
      return this.last;
    } catch (error) {
      this.error = error;
      throw error;
    } finally {
      [this.running, this.ended] = [null, Date.now()];
      this.dispatchEvent(new Event("change"));
    }
  }
}

export const statusFeed = new Feed(readStatus);
/** @type {Feed<Heal>} */
export const healFeed = new Feed(() => admin("heal?recent"));

/** @returns {Promise<Figures>} */
export async function readFigures() {
  const healing = Promise.race([healFeed.ask().catch(() => {}), sleep(HEAL_WAIT_MILLISECONDS)]);
  const [status] = await Promise.all([statusFeed.ask(), healing]);
  return { status, heal: healFeed.fresh };
}

/** Makes the gateway replace its recent status, so that the next one shows the effect of an action. */
export async function renewStatus() {
  await Promise.allSettled([admin("status"), statusFeed.running]);
}

async function readStatus() {
  /** @type {Status} */
  const status = await admin("status?recent");
  // Without the root shard the lists are empty. The last figures and their age say more.
  if (status.cluster && status.nodes.length > 0) return status;
  throw new ApiError({ status: 504, code: "MetadataAway", message: "The metadata does not answer." });
}

/**
 * Returns the number of blobs below full redundancy, or null where `cairn admin heal status` prints none.
 * @param {Heal | null} heal
 */
export function endangeredBlobs(heal) {
  if (!heal?.can_lose || heal.unreadable === null) return null;
  const all = Object.values(heal.can_lose).reduce((sum, blobs) => sum + blobs, heal.unreadable);
  return all === 0 && (heal.awaits_voter || heal.fewest_voters === null) ? null : all;
}

/** Returns whether the healer's last answer, however old, left a doubt. Only a newer answer ends the doubt. */
export function healerDoubts() {
  return healFeed.last !== null && endangeredBlobs(healFeed.last) !== 0;
}

/**
 * Returns whether a disk cannot be read. The status then has zeros in place of its figures.
 * @param {DiskLine} disk
 */
export function isAway(disk) {
  return ["down", "missing", "failed"].includes(disk.state);
}

/**
 * Groups the disks by device. The number of a device is unique only within one machine.
 * @param {Status} status
 */
export function devices({ nodes, disks }) {
  const hosts = new Map(nodes.map(({ node, address }) => [node, address.replace(/:\d+$/, "")]));
  return [...Map.groupBy(disks, ({ disk, node, device }) => (device ? `${hosts.get(node)} ${device}` : disk)).values()];
}
