// Takes the place of a denied listing, if the visitor's policies open another way into the bucket.

import { visibleBuckets } from "../../api/rights.js";
import { h } from "../../lib/dom.js";
import { href } from "../../lib/route.js";
import { empty } from "../../ui/layout.js";

/**
 * Returns null if there is no other way.
 * @param {{bucket: string, prefix: string}} denied
 * @param {AbortSignal} signal
 */
export async function wayIn({ bucket, prefix }, signal) {
  const found = (await visibleBuckets(signal)).find(({ name }) => name === bucket);
  if (!found || found.use === "nothing") return null;
  const { use, prefixes } = found;
  const folderLink = (/** @type {string} */ folder) => href("objects", { bucket, prefix: folder });
  if (prefixes.length > 0 && !prefixes.some((own) => prefix.startsWith(own))) {
    // The tab "Objects" and the breadcrumbs lead above the visitor's folder.
    if (prefixes.length === 1 && prefixes[0].startsWith(prefix)) location.replace(folderLink(prefixes[0]));
    const links = prefixes.map((own) => h("a", { class: "button name", href: folderLink(own) }, own));
    const text = "Your rights cover only these folders of the bucket.";
    return empty({ icon: "folder", title: "Choose your folder", text, action: h("div", { class: "row" }, links) });
  }
  if (use === "list") return null;
  return use === "upload"
    ? empty({ icon: "upload", title: "Drop files here to upload them", text: "You may upload, but not list objects." })
    : empty({ icon: "search", title: "You may not list objects", text: "Open an object with “Go to key”." });
}
