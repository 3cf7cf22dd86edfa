// Keeps a move from breaking Swift's large objects. The manifest of such an object names other objects, its segments,
// by their keys. The selection can hold these segments too.

import { ApiError, isError, isTransient } from "../../api/http.js";
import { mapFew } from "../../lib/tasks.js";
import { readHead } from "./stored.js";

/** @typedef {import("./listing.js").Entry} Entry */

/** A listing shows a manifest with the number of its segments in the ETag, like an object that has parts. */
const WITH_PARTS = /-\d+"?$/;

/**
 * Throws if the selection holds a manifest. One object can always move alone, because its segments then stay.
 * @param {import("./selection.js").Selection} selection
 * @param {import("./batch.js").Batch} batch
 */
export async function refuseManifests({ bucket, entries, folders, current, old }, batch) {
  if (entries.length === 1 && folders.length === 0) return;
  await examine(bucket, [...current, ...old], batch);
  for (const { key } of folders) {
    try {
      for await (const page of batch.pages({ bucket, prefix: key, withVersions: false })) {
        await examine(bucket, page, batch);
      }
    } catch (error) {
      // The move itself reports a folder that cannot be listed.
      if (!isError(error, 403)) throw error;
    }
  }
}

/**
 * @param {string} bucket
 * @param {Entry[]} entries
 * @param {import("./batch.js").Batch} batch
 */
async function examine(bucket, entries, batch) {
  const candidates = entries.filter(({ etag }) => WITH_PARTS.test(etag ?? ""));
  await mapFew(candidates, async ({ key, versionId, isOld }) => {
    if (!(await batch.persist(() => isManifest({ bucket, key, versionId: isOld ? versionId : undefined })))) return;
    throw new Error(
      `Nothing was moved, because ${key} is a large object of Swift. The selection may hold its segments, and ` +
        "moving those would destroy it. Copy the selection, which stores the whole content, and then delete it.",
    );
  });
}

/** @param {import("./stored.js").Place} place */
async function isManifest(place) {
  try {
    return "x-cairn-manifest" in (await readHead(place));
  } catch (error) {
    if (isTransient(error)) throw error;
    // The move itself reports an object that cannot be read. A manifest that has lost segments gets 409.
    return error instanceof ApiError && error.status === 409;
  }
}
