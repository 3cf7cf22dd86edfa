// Tells the visitor of a full quota whether unfinished uploads hold a share of it.

import { s3Xml } from "../api/services.js";
import { fill, h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { href } from "../lib/route.js";
import { all, text } from "../lib/xml.js";

const COUNTED_MAX = 100;
/** Files that fail together share one request. */
const SHARED_MILLISECONDS = 1000;

/** @type {Map<string, Promise<Element | null>>} by bucket */
const listings = new Map();

/** @param {string} bucket */
export function unfinishedNote(bucket) {
  const note = h("p", { class: "hint" });
  list(bucket).then((page) => {
    const found = all(page, "Upload").length;
    const more = text(page, "IsTruncated") === "true" ? "more than " : "";
    const link = h("a", { href: href("unfinished", { bucket }) }, more + count(found, "unfinished upload"));
    if (!page) fill(note, "Unfinished uploads count against the quota too.");
    else if (found > 0) fill(note, "The quota also counts ", link, " in this bucket.");
  });
  return note;
}

/** @param {string} bucket */
function list(bucket) {
  let listing = listings.get(bucket);
  if (!listing) {
    const query = { bucket, uploads: "", "encoding-type": "url", "max-uploads": COUNTED_MAX };
    listing = s3Xml("GET", query).catch(() => null);
    listings.set(bucket, listing);
    setTimeout(() => listings.delete(bucket), SHARED_MILLISECONDS);
  }
  return listing;
}
