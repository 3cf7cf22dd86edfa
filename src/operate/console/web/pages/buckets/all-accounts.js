// The buckets of all accounts, for administrators and viewers. A mark shows their figures, and opens none of them.

import { may } from "../../api/rights.js";
import { admin } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { count, time } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { icon } from "../../ui/icon.js";
import { badge } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { showSize } from "./figures.js";

/**
 * @typedef {object} Measured
 * @property {string} name
 * @property {string} account
 * @property {string} created
 * @property {number} objects
 * @property {number} bytes
 * @property {number} unfinished_bytes
 */

const BUCKETS_MAX = 10_000;

/**
 * Reads the first buckets of one account, or of all.
 * @param {{account?: string, signal?: AbortSignal}} asked
 */
export async function measureBuckets({ account, signal }) {
  /** @type {Measured[]} */
  const buckets = [];
  let after = null;
  do {
    const page = await admin("bucket/list", { account, after }, { signal });
    buckets.push(...page.buckets);
    after = page.next;
  } while (after && buckets.length < BUCKETS_MAX);
  return { buckets, isComplete: !after };
}

/**
 * @param {Measured[]} buckets
 * @param {boolean} isComplete
 * @param {HTMLInputElement} filter matches names and owners
 */
export function otherBuckets(buckets, isComplete, filter) {
  const rows = h("div");
  const show = () => {
    const wanted = filter.value.trim().toLowerCase();
    const found = buckets.filter(({ name, account }) => `${name}\n${account}`.toLowerCase().includes(wanted));
    fill(rows, found.length > 0 ? bucketTable(found) : h("p", { class: "muted" }, "None of them matches the filter."));
  };
  filter.addEventListener("input", show);
  show();
  return h(
    "section",
    { class: "stack", "aria-label": "Other buckets" },
    h("h2", {}, "Other buckets of the cluster"),
    h("p", { class: "muted" }, "You see their figures. You can open one only if its owner allows you to."),
    !isComplete && notice("info", "These are the first buckets. The command cairn admin bucket list shows all."),
    rows,
  );
}

/** @param {Measured[]} buckets */
function bucketTable(buckets) {
  const owner = (/** @type {Measured} */ { account }) => h("a", { href: href("access", { account }) }, account);
  return table("Other buckets", buckets, [
    { title: "Name", cell: nameCell },
    { title: "Owner", cell: owner },
    { title: "Objects", kind: "number", cell: ({ objects }) => count(objects) },
    { title: "Size", kind: "number", cell: (one) => showSize(h("span"), one.bytes, one.unfinished_bytes) },
    { title: "Created", kind: "number", cell: ({ created }) => time(created) },
  ]);
}

/** @param {Measured} bucket */
function nameCell({ name }) {
  const cell = h("div", { class: "row" }, h("span", { class: "bucket-name" }, icon("bucket"), name));
  may({ action: "s3:ListBucket", bucket: name, prefix: "" }).then((isOpen) => {
    const link = h("a", { class: "bucket-name", href: href("objects", { bucket: name }) }, icon("bucket"), name);
    if (isOpen) fill(cell, link);
    else cell.append(badge("No access"));
  });
  return cell;
}
