// The page of one object, or of one of its versions.

import { isError } from "../../api/http.js";
import { ifAllowed } from "../../api/rights.js";
import { fill, h } from "../../lib/dom.js";
import { go, href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { empty, pageHead } from "../../ui/layout.js";
import { notice, problem } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { addressCard } from "./address.js";
import { deleteOne } from "./delete.js";
import { detailsCard, metadataCard } from "./details.js";
import { download } from "./download.js";
import { folderOf, nameOf, parentOf, trailTo } from "./keys.js";
import { readPage } from "./listing.js";
import { lockCard } from "./lock.js";
import { incompleteAddress } from "./objects.js";
import { previewCard } from "./preview.js";
import { showToWriters } from "./selection-actions.js";
import { readHead } from "./stored.js";
import { tagsCard } from "./tags.js";
import { makeCurrent, transferObject } from "./transfer-dialogs.js";
import { versionsCard } from "./versions.js";
import { walkButtons } from "./walk.js";

/** @typedef {import("./stored.js").Place} Place */
/** @typedef {import("./listing.js").Entry} Entry */

/** @param {URLSearchParams} query */
export function objectPage(query) {
  const [bucket, key] = [query.get("bucket"), query.get("key")];
  if (!bucket || !key) return incompleteAddress("a bucket and a key");
  const place = { bucket, key, versionId: query.get("version") || undefined };
  const actions = h("div", { class: "object-actions" });
  /** @type {import("../../ui/view.js").View} */
  const shown = view({
    load: (signal) => load(place, signal),
    render: ({ head, entry, error }) => {
      fill(actions, head && readerActions(place, head.etag), entry && deleteButton(bucket, entry));
      return head ? cards(place, head, () => shown.reload()) : [unreadable(place, error), versionsCard(place)];
    },
  });
  const trail = [{ label: "Buckets", href: href("buckets") }, ...trailTo({ bucket, prefix: parentOf(key) })];
  // These stand last, so they stay under the pointer while the other buttons load.
  const walk = !place.versionId && walkButtons(place);
  return [pageHead({ title: nameOf(key), trail, actions: [actions, walk] }), shown];
}

/**
 * @param {Place} place
 * @param {AbortSignal} signal
 * @returns {Promise<{head?: import("./stored.js").Head, entry?: Entry, error?: unknown}>}
 */
async function load(place, signal) {
  try {
    // The checksums of an encrypted object need its KMS key. The other headers do not.
    const withChecksums = readHead(place, { headers: { "x-amz-checksum-mode": "ENABLED" }, signal });
    const head = await withChecksums.catch((error) =>
      isError(error, 400, 403) ? readHead(place, { signal }) : Promise.reject(error),
    );
    const seen = { etag: head.etag, size: Number(head["content-length"]), modified: head["last-modified"] };
    return { head, entry: { kind: "object", ...place, ...seen } };
  } catch (error) {
    if (isError(error, "InvalidRequest")) return { error, entry: await sealedEntry(place, signal) };
    if (isError(error, "NoSuchKey", "NoSuchVersion", 405)) return { error };
    throw error;
  }
}

/**
 * An object with a customer's key (SSE-C) can be deleted here, but only a listing describes it.
 * @param {Place} place
 * @param {AbortSignal} signal
 * @returns {Promise<Entry>}
 */
async function sealedEntry({ bucket, key, versionId }, signal) {
  const page = await readPage({ bucket, prefix: key, withVersions: !!versionId }, {}, signal).catch((error) =>
    isError(error, 403) ? null : Promise.reject(error),
  );
  const listed = page?.entries.find((entry) => entry.key === key && entry.versionId === versionId);
  return listed ?? { kind: "object", key, versionId };
}

/**
 * @param {Place} place
 * @param {import("./stored.js").Head} head
 * @param {() => unknown} reload
 */
function cards(place, head, reload) {
  const versionId = head["x-amz-version-id"];
  const current = h(
    "a",
    { href: href("object", { bucket: place.bucket, key: place.key }) },
    "Show the current version",
  );
  return [
    place.versionId && notice("info", "This page shows the version ", h("code", {}, place.versionId), ". ", current),
    h(
      "div",
      { class: "object-cards" },
      h(
        "div",
        { class: "stack" },
        previewCard(place, head, reload),
        h("div", { class: "stack" }, metadataCard(place, head, reload), tagsCard(place)),
      ),
      h(
        "div",
        { class: "stack" },
        addressCard(place),
        detailsCard(place, head),
        versionId && lockCard({ ...place, versionId }),
      ),
    ),
    versionId && versionsCard(place),
  ];
}

/**
 * @param {Place} place
 * @param {unknown} error
 */
function unreadable({ bucket, key, versionId }, error) {
  if (isError(error, "InvalidRequest")) return problem(error, "To read it, use an S3 client that has its key (SSE-C).");
  if (isError(error, 405)) return notice("info", "This version is a delete marker. It has no content.");
  const similar = href("objects", { bucket, prefix: key });
  return empty({
    icon: "search",
    title: versionId ? "No such version" : "No object has this key",
    text: "It may have been deleted. Any remaining versions are listed below.",
    action: h("a", { class: "button", href: similar }, "Search for keys that begin like this"),
  });
}

/**
 * @param {Place} place
 * @param {string} [etag]
 */
function readerActions(place, etag) {
  const { bucket, key } = place;
  const write = { action: "s3:PutObject", bucket };
  const copier = button("Copy", () => transferObject("Copy", place, etag), { icon: "copy" });
  showToWriters(bucket, copier);
  return [
    button("Download", () => download(place), { kind: "primary", icon: "download" }),
    button("Share", async () => (await import("./share.js")).share(place, etag), { icon: "link" }),
    place.versionId
      ? ifAllowed(
          { ...write, key },
          button("Make current", () => makeCurrent(place, etag), { icon: "clock" }),
        )
      : ifAllowed(
          [
            { ...write, prefix: "" },
            { action: "s3:DeleteObject", bucket, key },
          ],
          button("Rename", () => transferObject("Rename", place, etag), { icon: "edit" }),
        ),
    copier,
  ];
}

/**
 * @param {string} bucket
 * @param {Entry} entry
 */
function deleteButton(bucket, entry) {
  const { key, versionId } = entry;
  const leave = () => (versionId ? go("object", { bucket, key }) : go("objects", { bucket, prefix: folderOf(key) }));
  const remove = async () => (await deleteOne(bucket, entry)) && leave();
  const need = { action: versionId ? "s3:DeleteObjectVersion" : "s3:DeleteObject", bucket, key };
  return ifAllowed(need, button(versionId ? "Delete version" : "Delete", remove, { kind: "danger", icon: "trash" }));
}
