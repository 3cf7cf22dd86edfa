// The head that the pages of one bucket share.

import { fill, h } from "../lib/dom.js";
import { href } from "../lib/route.js";
import { pageHead } from "../ui/layout.js";
import { exposureMark, readExposure } from "./buckets/exposure.js";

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
  const marks = h("span");
  const head = pageHead({ title: bucket, trail: [{ label: "Buckets", href: href("buckets") }], marks, actions, tabs });
  const renewMark = async () => {
    const exposure = await readExposure(bucket).catch(() => "unknown");
    fill(marks, exposure === "public" && exposureMark(exposure));
  };
  renewMark();
  return Object.assign(head, { renewMark });
}
