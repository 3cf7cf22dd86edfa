// Deletes a bucket.

import { isError } from "../../api/http.js";
import { may } from "../../api/rights.js";
import { s3, s3Xml } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { go } from "../../lib/route.js";
import { all, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { notice, toast } from "../../ui/notice.js";
import { stateLine } from "./editor.js";
import { has } from "./fields.js";

const NOT_EMPTY =
  "The bucket still holds objects, old versions or delete markers. " +
  "On the page of its objects, choose “Empty bucket” and, if offered, “Delete all versions too”.";

/** @type {import("./editor.js").Section} */
export const deletion = {
  title: "Delete bucket",
  about: "Removes the bucket with all its settings.",
  isShown: (bucket) => may({ action: "s3:DeleteBucket", bucket }),
  content: (bucket) =>
    stateLine(
      "Only an empty bucket can be deleted.",
      button("Delete this bucket", () => ask(bucket), { kind: "danger", icon: "trash" }),
    ),
};

/** @param {string} bucket */
async function ask(bucket) {
  const [isInUse, uploads] = await Promise.all([hasVersions(bucket), list({ bucket, uploads: "" })]);
  if (isInUse) {
    const action = () => go("objects", { bucket, versions: 1 });
    return formDialog({ title: `“${bucket}” is not empty`, submit: "Show the objects", action }, h("p", {}, NOT_EMPTY));
  }
  const action = async () => {
    // Even a refused DeleteBucket can end uploads, so it is not sent in vain.
    if (await hasVersions(bucket)) throw new Error(NOT_EMPTY);
    await s3("DELETE", { bucket });
    toast(`The bucket “${bucket}” was deleted.`);
    go("buckets");
  };
  const open = all(uploads, "Upload").length;
  const amount = `${text(uploads, "IsTruncated") === "true" ? "more than " : ""}${count(open, "unfinished upload")}`;
  return confirmDialog(
    { title: `Delete “${bucket}”?`, submit: "Delete bucket", name: bucket, action },
    h("p", {}, "This cannot be undone. The settings are lost, and the name becomes free for others."),
    (open > 0 || !uploads) && notice("warning", `This also discards ${uploads ? amount : "any unfinished uploads"}.`),
  );
}

/** @param {string} bucket */
async function hasVersions(bucket) {
  const found = (await list({ bucket, versions: "", "max-keys": 1 })) ?? (await list({ bucket, "max-keys": 1 }));
  return ["Version", "DeleteMarker", "Contents"].some((name) => found && has(found, name));
}

/**
 * Returns a listing, or null if it is denied: a user may have only the right to delete.
 * @param {import("../../lib/route.js").Query} query
 */
function list(query) {
  return s3Xml("GET", { ...query, "encoding-type": "url" }).catch((error) => {
    if (!isError(error, 403)) throw error;
    return null;
  });
}
