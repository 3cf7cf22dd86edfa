// The page of one object, or of one of its versions.

import { isError } from "../../api/http.js";
import { fill, h } from "../../lib/dom.js";
import { go, href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { empty, pageHead } from "../../ui/layout.js";
import { notice, problem } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { deleteOne } from "./delete.js";
import { detailsCard, metadataCard } from "./details.js";
import { download } from "./download.js";
import { folderOf, nameOf, parentOf, trailTo } from "./keys.js";
import { lockCard } from "./lock.js";
import { incompleteAddress } from "./objects.js";
import { previewCard } from "./preview.js";
import { share } from "./share.js";
import { readHead } from "./stored.js";
import { tagsCard } from "./tags.js";
import { makeCurrent, transferObject } from "./transfer-dialogs.js";
import { versionsCard } from "./versions.js";

/** @typedef {import("./stored.js").Place} Place */

/** @param {URLSearchParams} query */
export function objectPage(query) {
  const [bucket, key] = [query.get("bucket"), query.get("key")];
  if (!bucket || !key) return incompleteAddress("a bucket and a key");
  const place = { bucket, key, versionId: query.get("version") || undefined };
  const actions = h("div", { class: "row" });
  /** @type {import("../../ui/view.js").View} */
  const shown = view({
    load: (signal) => load(place, signal),
    render: ({ head, error }) => {
      // An object with a customer's key (SSE-C) cannot be read here, but it can be deleted.
      fill(actions, head && readerActions(place), (head || isError(error, "InvalidRequest")) && deleteButton(place));
      return head ? cards(place, head, () => shown.reload()) : [unreadable(place, error), versionsCard(place)];
    },
  });
  const trail = [{ label: "Buckets", href: href("buckets") }, ...trailTo({ bucket, prefix: parentOf(key) })];
  return [pageHead({ title: nameOf(key), trail, actions }), shown];
}

/**
 * @param {Place} place
 * @param {AbortSignal} signal
 */
async function load(place, signal) {
  try {
    // The checksums of an encrypted object need its KMS key. The other headers do not.
    const withChecksums = readHead(place, { headers: { "x-amz-checksum-mode": "ENABLED" }, signal });
    return {
      head: await withChecksums.catch((error) =>
        isError(error, 400, 403) ? readHead(place, { signal }) : Promise.reject(error),
      ),
    };
  } catch (error) {
    if (isError(error, "NoSuchKey", "NoSuchVersion", "InvalidRequest", 405)) return { error };
    throw error;
  }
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
      h("div", { class: "stack" }, previewCard(place, head, reload), metadataCard(head)),
      h(
        "div",
        { class: "stack" },
        detailsCard(place, head),
        tagsCard(place),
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

/** @param {Place} place */
function readerActions(place) {
  return [
    button("Download", () => download(place), { kind: "primary", icon: "download" }),
    button("Share", () => share(place), { icon: "link" }),
    place.versionId
      ? button("Make current", () => makeCurrent(place), { icon: "clock" })
      : button("Rename", () => transferObject("Rename", place), { icon: "edit" }),
    button("Copy", () => transferObject("Copy", place), { icon: "copy" }),
  ];
}

/** @param {Place} place */
function deleteButton(place) {
  const { bucket, key, versionId } = place;
  const leave = () => (versionId ? go("object", { bucket, key }) : go("objects", { bucket, prefix: folderOf(key) }));
  const remove = async () => (await deleteOne(place)) && leave();
  return button(versionId ? "Delete version" : "Delete", remove, { kind: "danger", icon: "trash" });
}
