// What the visitor may do, so that a page offers no button that would only be denied. The gateway decides.

import { asJson } from "./http.js";
import { sendSignedIn } from "./session.js";

/**
 * @typedef {object} Need
 * @property {string} action such as "s3:PutObject" or "iam:CreateAccessKey"
 * @property {string} [bucket]
 * @property {string} [key] one object
 * @property {string} [prefix] some object whose key begins with this text; for a listing, exactly this prefix
 * @property {string} [resource] the ARN for an action of IAM; without it, any one
 */
/**
 * @typedef {object} VisibleBucket
 * @property {string} name
 * @property {string | null} created null for a bucket of another account
 * @property {"list" | "upload" | "read" | "nothing"} use the best that the visitor can do in it
 * @property {string[]} prefixes the folders to which that use is confined; empty for the whole bucket
 */
/** @typedef {{until: number, answer: Promise<boolean>, known?: boolean}} Entry */

/** A changed policy takes as long to reach every gateway. */
const KEPT_MILLISECONDS = 5000;
const KEPT_MAX = 2000;
/** The gateway's limits of one question. */
const NEEDS_MAX = 100;
const QUESTION_BYTES_MAX = 16_000;
/** Controls wait no longer than this for a gateway that is slow. */
const SILENCE_SECONDS = 3;

/** By the JSON of the need. @type {Map<string, Entry>} */
const entries = new Map();
/** @type {{text: string, resolve: (answer: boolean) => void}[]} */
let unasked = [];

/**
 * Returns false only if one of the needs is certain to be denied.
 * @param {Need[]} needs
 */
export async function may(...needs) {
  return (await Promise.all(needs.map((need) => entryOf(need).answer))).every(Boolean);
}

/**
 * Returns `element`, which stays out of sight unless `may` agrees. The element's own `hidden` is left alone.
 * @template {HTMLElement} T
 * @param {Need | Need[]} needs
 * @param {T} element
 */
export function ifAllowed(needs, element) {
  const all = [needs].flat();
  const show = (/** @type {boolean} */ isAllowed) => element.classList.toggle("not-allowed", !isAllowed);
  // An older answer holds until the new one is here, so a page that is drawn again does not flicker.
  show(all.every((need) => entryOf(need).known));
  may(...all).then(show);
  return element;
}

/** Makes the next questions go to the gateway. Call it after a change of a policy. */
export function forgetRights() {
  for (const entry of entries.values()) entry.until = 0;
}

/**
 * Returns the buckets that the visitor can use, or all of the account if the visitor may list them (`has_all`).
 * @param {AbortSignal} [signal]
 * @returns {Promise<{buckets: VisibleBucket[], is_complete: boolean, has_all: boolean}>}
 */
export async function bucketList(signal) {
  return JSON.parse((await sendSignedIn("GET", "api/buckets", { signal })).responseText);
}

/** @param {AbortSignal} [signal] */
export async function visibleBuckets(signal) {
  return (await bucketList(signal)).buckets;
}

/** @param {Need} need */
function entryOf({ action, bucket, key, prefix, resource }) {
  const text = JSON.stringify({ action, bucket, key, prefix, resource });
  const old = entries.get(text);
  if (old && old.until > performance.now()) return old;
  if (entries.size >= KEPT_MAX) entries.clear();
  if (unasked.length === 0) setTimeout(askAll);
  /** @type {Entry} */
  const entry = {
    until: performance.now() + KEPT_MILLISECONDS,
    answer: new Promise((resolve) => unasked.push({ text, resolve })),
    known: old?.known,
  };
  entry.answer.then((answer) => Object.assign(entry, { known: answer }));
  entries.set(text, entry);
  return entry;
}

function askAll() {
  const waiting = unasked;
  unasked = [];
  while (waiting.length > 0) {
    let bytes = 0;
    const tooMany = waiting.findIndex(({ text }, index) => {
      bytes += new TextEncoder().encode(text).length + 1;
      return index > 0 && (index === NEEDS_MAX || bytes > QUESTION_BYTES_MAX);
    });
    ask(waiting.splice(0, tooMany < 0 ? waiting.length : tooMany));
  }
}

/**
 * Without an answer, every control shows. The request itself then says what is wrong.
 * @param {typeof unasked} batch
 */
async function ask(batch) {
  const options = { ...asJson(batch.map(({ text }) => JSON.parse(text))), silenceSeconds: SILENCE_SECONDS };
  const answers = await sendSignedIn("POST", "api/rights", options)
    .then((answer) => JSON.parse(answer.responseText))
    .catch(() => []);
  for (const [index, { resolve }] of batch.entries()) resolve(answers[index] !== false);
}
