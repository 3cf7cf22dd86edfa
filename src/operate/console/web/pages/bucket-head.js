// The head that the pages of one bucket share.

import { ifAllowed } from "../api/rights.js";
import { fill, h } from "../lib/dom.js";
import { currentRoute, href } from "../lib/route.js";
import { pageHead } from "../ui/layout.js";
import { exposureMark, readExposure } from "./buckets/exposure.js";
import { folderOf } from "./objects/keys.js";

/**
 * @param {string} bucket
 * @param {"objects" | "unfinished" | "connect" | "settings"} page
 * @param {import("../lib/dom.js").Child} [actions]
 */
export function bucketHead(bucket, page, actions) {
  // "Connect" begins with the folder that the visitor is looking at.
  const prefix = folderOf(currentRoute().query.get("prefix") ?? "");
  const tabs = [
    { label: "Objects", href: href("objects", { bucket }), current: page === "objects" },
    { label: "Unfinished uploads", href: href("unfinished", { bucket }), current: page === "unfinished" },
    { label: "Connect", href: href("connect", { bucket, prefix }), current: page === "connect" },
    { label: "Settings", href: href("settings", { bucket }), current: page === "settings" },
  ];
  const marks = h("span");
  const head = pageHead({ title: bucket, trail: [{ label: "Buckets", href: href("buckets") }], marks, actions, tabs });
  const unfinished = /** @type {HTMLElement} */ (head.querySelector('.tabs [href^="#/unfinished"]'));
  if (page !== "unfinished") ifAllowed({ action: "s3:ListBucketMultipartUploads", bucket }, unfinished);
  const renewMark = async () => {
    const exposure = await readExposure(bucket).catch(() => "unknown");
    fill(marks, exposure === "public" && exposureMark(exposure));
  };
  renewMark();
  return Object.assign(head, { renewMark });
}
