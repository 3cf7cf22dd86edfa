// The tab "Unfinished uploads". Their parts take up space and quota, but no list of objects shows them.

import { isError } from "../../api/http.js";
import { ifAllowed, visibleBuckets } from "../../api/rights.js";
import { s3, s3Xml } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { count, size, time } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { mapFew } from "../../lib/tasks.js";
import { all, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { confirmDialog } from "../../ui/dialog.js";
import { empty } from "../../ui/layout.js";
import { notice, toast } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { view } from "../../ui/view.js";
import { findBookmark, removeBookmark } from "../../uploads/bookmarks.js";
import { listParts } from "../../uploads/multipart.js";
import { cancel, pathOf, unfinished } from "../../uploads/queue.js";
import { bucketHead } from "../bucket-head.js";
import { incompleteAddress } from "../objects/objects.js";

/**
 * @typedef {object} Upload
 * @property {{bucket: string, key: string, uploadId: string}} place
 * @property {string} begun
 * @property {number} [bytes] missing if the visitor may not list the parts
 * @property {number} [lastPart] the time of the newest part
 */

/** Each upload costs a request for its size. */
const PAGE_UPLOADS = 50;
const RECENT_MILLISECONDS = 3_600_000;

/** @param {URLSearchParams} query */
export function unfinishedPage(query) {
  const bucket = query.get("bucket");
  if (!bucket) return incompleteAddress("a bucket");
  const after = { "key-marker": query.get("after"), "upload-id-marker": query.get("upload") };
  const first = query.has("after") && h("a", { class: "button", href: href("unfinished", { bucket }) }, "First page");
  /** @type {import("../../ui/view.js").View} */
  const shown = view({
    load: (signal) => readPage(bucket, after, signal),
    render: ({ uploads, next }) => [
      uploads.length > 0 ? uploadTable(uploads, Boolean(first || next), shown) : nothing(Boolean(first)),
      h("div", { class: "row" }, first, next && h("a", { class: "button", href: next }, "Next page")),
    ],
  });
  return [
    bucketHead(
      bucket,
      "unfinished",
      button("Refresh", () => shown.reload(), { icon: "refresh" }),
    ),
    shown,
  ];
}

/**
 * @param {string} bucket
 * @param {import("../../lib/route.js").Query} after
 * @param {AbortSignal} signal
 */
async function readPage(bucket, after, signal) {
  const query = { bucket, uploads: "", "encoding-type": "url", "max-uploads": PAGE_UPLOADS, ...after };
  const page = await s3Xml("GET", query, { signal }).catch(async (error) => {
    // A visitor who is confined to one folder sees the uploads of that folder.
    if (!isError(error, 403)) throw error;
    const own = (await visibleBuckets(signal)).find(({ name }) => name === bucket)?.prefixes;
    if (own?.length !== 1) throw error;
    return s3Xml("GET", { ...query, prefix: own[0] }, { signal });
  });
  const listed = all(page, "Upload").map((upload) => ({
    place: { bucket, key: decodeURIComponent(text(upload, "Key")), uploadId: text(upload, "UploadId") },
    begun: text(upload, "Initiated"),
  }));
  const end = { after: decodeURIComponent(text(page, "NextKeyMarker")), upload: text(page, "NextUploadIdMarker") };
  return {
    uploads: (await mapFew(listed, (upload) => measured(upload, signal))).flat(),
    next: text(page, "IsTruncated") === "true" && href("unfinished", { bucket, ...end }),
  };
}

/**
 * Adds the figures of an upload's parts. Returns nothing for an upload that has ended meanwhile.
 * @param {Upload} upload
 * @param {AbortSignal} signal
 * @returns {Promise<Upload[]>}
 */
async function measured(upload, signal) {
  try {
    const parts = [...(await listParts(upload.place, (query) => s3("GET", query, { signal }))).values()];
    const lastPart = parts.length > 0 ? Math.max(...parts.map(({ modified }) => modified)) : undefined;
    return [{ ...upload, bytes: parts.reduce((sum, part) => sum + part.size, 0), lastPart }];
  } catch (error) {
    if (isError(error, "NoSuchUpload")) return [];
    if (isError(error, 400, 403)) return [upload];
    throw error;
  }
}

/** @param {boolean} isLaterPage */
function nothing(isLaterPage) {
  const title = isLaterPage ? "No further unfinished uploads" : "No unfinished uploads";
  return empty({ icon: "good", title, text: "A large upload stands here from its start until it is complete." });
}

/**
 * @param {Upload[]} uploads
 * @param {boolean} hasOtherPages
 * @param {import("../../ui/view.js").View} shown
 */
function uploadTable(uploads, hasOtherPages, shown) {
  const bytes = uploads.reduce((sum, upload) => sum + (upload.bytes ?? Number.NaN), 0);
  const sum = `${count(uploads.length, "upload")}${Number.isNaN(bytes) ? "" : ` with ${size(bytes)}`}`;
  const abortButton = (/** @type {Upload} */ upload) => {
    const { bucket, key } = upload.place;
    const action = async () => (await askToAbort(upload)) && shown.reload();
    const made = button("Abort", action, { kind: "quiet danger", label: `Abort ${key}` });
    return ifAllowed({ action: "s3:AbortMultipartUpload", bucket, key }, made);
  };
  return [
    h(
      "p",
      {},
      h("strong", {}, `${sum}${hasOtherPages ? " on this page" : ""}. `),
      "The parts of an upload take up space and count against quotas until it is completed or aborted. ",
      "A lifecycle rule can abort old uploads by itself.",
    ),
    table("Unfinished uploads", uploads, [
      { title: "Key", cell: ({ place }) => h("span", { class: "name" }, place.key) },
      { title: "Started", kind: "short", cell: ({ begun }) => time(begun) },
      { title: "Last part", kind: "short", cell: ({ bytes, lastPart }) => (bytes === 0 ? "none" : time(lastPart)) },
      { title: "Size", kind: "number", cell: (upload) => size(upload.bytes) },
      { title: "Actions", kind: "actions", cell: abortButton },
    ]),
  ];
}

/** @param {Upload} upload */
function askToAbort({ place, begun, bytes, lastPart }) {
  const isRecent = Date.now() - (lastPart ?? Date.parse(begun)) < RECENT_MILLISECONDS;
  return confirmDialog(
    { title: `Abort the upload of ${place.key}?`, submit: "Abort", action: () => abort(place) },
    h("p", {}, `Its parts${bytes ? ` with ${size(bytes)}` : ""} are deleted. An existing object with this key stays.`),
    isRecent && notice("warning", "This upload was active within the last hour. Somebody may still be sending it."),
  );
}

/** @param {Upload["place"]} place */
async function abort(place) {
  const own = findBookmark(place)?.uploadId === place.uploadId && unfinished.get(pathOf(place));
  try {
    await s3("DELETE", place);
    toast("Aborted the upload");
  } catch (error) {
    if (!isError(error, "NoSuchUpload")) throw error;
    toast("The upload had ended already: somebody has completed or aborted it");
  }
  // Otherwise this tab's queue would begin the file anew.
  if (own) cancel([own]);
  removeBookmark(place, place.uploadId);
}
