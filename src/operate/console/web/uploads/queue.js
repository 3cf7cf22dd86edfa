// The uploads of this tab and their states. Only a command for all files takes time in proportion to their number.

import { REQUESTS_MAX } from "./requests.js";
import { Transfer } from "./transfer.js";

/** @typedef {keyof typeof groups} State */
/** @typedef {"replace" | "skip"} Answer */
/**
 * The files of one drop or choice.
 * @typedef {object} Batch
 * @property {"waiting" | "paused" | "cancelled"} state the state for the files that are yet to be found
 * @property {Answer} [answer] the answer for all its existing keys
 */
/**
 * @typedef {object} Upload
 * @property {number} position
 * @property {Batch} batch
 * @property {Transfer} transfer
 * @property {State} state
 * @property {number} sentBytes
 * @property {unknown} [error] the reason for a delay, for a failure, or for parts that stay after cancelling
 * @property {boolean} [mayBeStored] set by cancelling, which may then have come too late
 * @property {AbortController} [stop]
 * @property {Promise<void>} [running]
 */

/** Limits the unfinished files, because the browser keeps a handle for each. */
export const FILES_MAX = 250_000;
/** Older finished uploads are only counted. */
const FINISHED_KEPT = 20;

/** Sends `stored` with the detail `{bucket, key}`, and `changed`. */
export const uploads = new EventTarget();

/** The uploads in one state, with their sums. */
class Group {
  /** @type {Set<Upload>} */
  members = new Set();
  files = 0;
  bytes = 0;
  sentBytes = 0;
}

export const groups = {
  conflict: new Group(),
  failed: new Group(),
  sending: new Group(),
  paused: new Group(),
  waiting: new Group(),
  stored: new Group(),
  skipped: new Group(),
  cancelled: new Group(),
};
/** @type {State[]} */
export const FINISHED = ["stored", "skipped", "cancelled"];
/** @type {Map<string, Upload>} by bucket and key */
export const unfinished = new Map();
/** @type {Set<Batch>} the batches whose folders are being read */
export const growing = new Set();

/** One iterator for good, because a new one would step over the places of all removed members. */
const nextWaiting = groups.waiting.members.values();
let lastPosition = 0;

/** @param {(batch: Batch) => Promise<void>} findFiles calls `add` for each file */
export async function addBatch(findFiles) {
  if (unfinished.size + growing.size === 0) clearFinished();
  /** @type {Batch} */
  const batch = { state: "waiting" };
  growing.add(batch);
  changed();
  await findFiles(batch).finally(() => growing.delete(batch));
  changed();
}

/**
 * Adds a file, in the place of a failed upload to its key if there is one. Returns false if the key is in use.
 * @param {Batch} batch
 * @param {import("./bookmarks.js").Target} target
 * @param {File} file
 */
export function add(batch, target, file) {
  const earlier = unfinished.get(pathOf(target));
  if (earlier && earlier.state !== "failed") return false;
  const transfer = new Transfer(target, file);
  // A large file takes the earlier parts over, or removes them. A small one would leave them behind.
  if (earlier?.transfer.multipart?.isBegun && !transfer.multipart) {
    discard(earlier, "cancelled");
  } else if (earlier) {
    tally(earlier, -1);
    earlier.state = "cancelled";
  }
  const upload = { position: ++lastPosition, batch, transfer, state: batch.state, sentBytes: 0 };
  unfinished.set(pathOf(target), upload);
  tally(upload, 1);
  changed();
  return true;
}

/** @param {import("./bookmarks.js").Target} target */
export function pathOf({ bucket, key }) {
  return `${bucket}/${key}`;
}

/** @param {Upload[]} chosen */
export function pause(chosen) {
  change(chosen, ["sending", "waiting"], (upload) => move(upload, "paused"));
}

/** @param {Upload[]} chosen */
export function resume(chosen) {
  change(chosen, ["paused"], (upload) => move(upload, "waiting"));
}

/** @param {Upload[]} chosen */
export function retry(chosen) {
  change(chosen, ["failed"], (upload) => move(upload, "waiting"));
}

/** @param {Upload[]} chosen */
export function cancel(chosen) {
  change(chosen, ["conflict", "failed", "sending", "paused", "waiting"], (upload) => {
    const { state, sentBytes, transfer } = upload;
    const isSent = sentBytes >= transfer.file.size && (sentBytes > 0 || state === "sending");
    upload.mayBeStored = transfer.isInDoubt || (isSent && state !== "conflict");
    discard(upload, "cancelled");
  });
}

/**
 * @param {Upload[]} chosen
 * @param {Answer} given
 */
export function answer(chosen, given) {
  change(chosen, ["conflict"], (upload) => {
    upload.transfer.mayReplace = given === "replace";
    if (given === "replace") move(upload, "waiting");
    else discard(upload, "skipped");
  });
}

/**
 * Answers the open questions, and the later ones of the same batches.
 * @param {Answer} given
 */
export function answerAll(given) {
  for (const upload of groups.conflict.members) upload.batch.answer = given;
  answer([...groups.conflict.members], given);
}

/**
 * Resumes, pauses or cancels all files, also those that are yet to be found.
 * @param {Batch["state"]} state
 */
export function setAll(state) {
  for (const batch of growing) if (batch.state !== "cancelled") batch.state = state;
  const command = { waiting: resume, paused: pause, cancelled: cancel }[state];
  command([...unfinished.values()]);
}

export function isUploading() {
  return unfinished.size + growing.size > groups.failed.files;
}

export function clearFinished() {
  for (const state of FINISHED) groups[state] = new Group();
  changed();
}

/**
 * Applies a command to the uploads in these states. A click can come just after a state has changed.
 * @param {Upload[]} chosen
 * @param {State[]} states
 * @param {(upload: Upload) => void} command
 */
function change(chosen, states, command) {
  for (const upload of chosen) if (states.includes(upload.state)) command(upload);
  changed();
}

/** Starts the next uploads, and tells the panel. */
function changed() {
  while (groups.waiting.files > 0 && groups.sending.files < REQUESTS_MAX) {
    const upload = /** @type {Upload} */ (nextWaiting.next().value);
    move(upload, "sending");
    upload.running = send(upload);
  }
  uploads.dispatchEvent(new Event("changed"));
}

/** @param {Upload} upload */
async function send(upload) {
  const run = newRun(upload);
  // A paused run may still be ending.
  await upload.running;
  try {
    const outcome = await upload.transfer.send(run);
    if (run.signal.aborted) return;
    move(upload, outcome);
    if (outcome === "stored") uploads.dispatchEvent(new CustomEvent("stored", { detail: upload.transfer.target }));
    else if (upload.batch.answer) answer([upload], upload.batch.answer);
  } catch (error) {
    if (error instanceof TypeError) reportError(error);
    if (run.signal.aborted) return;
    move(upload, "failed");
    upload.error = error;
  }
  changed();
}

/**
 * Ends an upload at once, and then removes its parts from the store.
 * @param {Upload} upload
 * @param {State} state
 */
async function discard(upload, state) {
  move(upload, state);
  if (!upload.transfer.multipart) return;
  await upload.running;
  const run = newRun(upload);
  await upload.transfer.multipart.abort(run).catch(run.onDelay);
}

/**
 * @param {Upload} upload
 * @returns {import("./requests.js").Run}
 */
function newRun(upload) {
  upload.stop = new AbortController();
  const { signal } = upload.stop;
  return {
    signal,
    onBytes: (bytes) => {
      upload.sentBytes += bytes;
      groups[upload.state].sentBytes += bytes;
    },
    onDelay: (error) => {
      if (signal.aborted || error === upload.error) return;
      upload.error = error;
      changed();
    },
  };
}

/**
 * @param {Upload} upload
 * @param {State} state
 */
function move(upload, state) {
  upload.stop?.abort();
  tally(upload, -1);
  [upload.state, upload.error] = [state, null];
  tally(upload, 1);
  if (!FINISHED.includes(state)) return;
  unfinished.delete(pathOf(upload.transfer.target));
  const { members } = groups[state];
  const [oldest] = members;
  if (members.size > FINISHED_KEPT) members.delete(oldest);
}

/**
 * Adds an upload to the group of its state, or takes it out.
 * @param {Upload} upload
 * @param {1 | -1} sign
 */
function tally(upload, sign) {
  const group = groups[upload.state];
  group.members[sign > 0 ? "add" : "delete"](upload);
  group.files += sign;
  group.bytes += sign * upload.transfer.file.size;
  group.sentBytes += sign * upload.sentBytes;
}

addEventListener("beforeunload", (event) => {
  if (isUploading()) event.preventDefault();
});
