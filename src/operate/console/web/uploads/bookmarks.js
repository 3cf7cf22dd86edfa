// Remembers open multipart uploads across a reload. The bucket's own list would also offer other people's uploads.

import { session } from "../api/session.js";

/** @typedef {{bucket: string, key: string}} Target */
/** @typedef {{uploadId: string, size: number, lastModified: number, begun: number}} Bookmark */

const STORED = `cairn-upload ${location.pathname} `;
const KEPT_MILLISECONDS = 30 * 86_400_000;

/** @param {Target} target */
export function findBookmark(target) {
  return read(nameOf(target));
}

/**
 * @param {Target} target
 * @param {File} file
 * @param {string} uploadId
 */
export function saveBookmark(target, { size, lastModified }, uploadId) {
  try {
    localStorage.setItem(nameOf(target), JSON.stringify({ uploadId, size, lastModified, begun: Date.now() }));
  } catch {
    // The storage is full. The upload works, but begins anew after a reload.
  }
}

/**
 * @param {Target} target
 * @param {string} uploadId
 */
export function removeBookmark(target, uploadId) {
  if (findBookmark(target)?.uploadId === uploadId) localStorage.removeItem(nameOf(target));
}

/** @param {Target} target */
function nameOf({ bucket, key }) {
  return STORED + JSON.stringify([session().arn, bucket, key]);
}

/**
 * @param {string} name
 * @returns {Bookmark | null}
 */
function read(name) {
  return JSON.parse(localStorage.getItem(name) ?? "null");
}

for (const name of Object.keys(localStorage).filter((one) => one.startsWith(STORED))) {
  if (Date.now() - (read(name)?.begun ?? 0) > KEPT_MILLISECONDS) localStorage.removeItem(name);
}
