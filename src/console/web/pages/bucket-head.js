// The head that the pages of one bucket share.

import { href } from "../lib/route.js";
import { pageHead } from "../ui/layout.js";

/**
 * @param {string} bucket
 * @param {"objects" | "settings"} page
 * @param {import("../lib/dom.js").Child} [actions]
 */
export function bucketHead(bucket, page, actions) {
  const tabs = [
    { label: "Objects", href: href("objects", { bucket }), current: page === "objects" },
    { label: "Settings", href: href("settings", { bucket }), current: page === "settings" },
  ];
  return pageHead({ title: bucket, trail: [{ label: "Buckets", href: href("buckets") }], actions, tabs });
}
