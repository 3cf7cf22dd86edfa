// The list of buckets: the first page after the sign-in.

import { s3Xml } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { count, time } from "../../lib/format.js";
import { go, href } from "../../lib/route.js";
import { all, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { edited, form, input } from "../../ui/form.js";
import { icon } from "../../ui/icon.js";
import { card, empty, pageHead } from "../../ui/layout.js";
import { notice, problem } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { view } from "../../ui/view.js";
import { createBucket } from "./creation.js";
import { Figures } from "./figures.js";

/** @typedef {{name: string, created: string}} Bucket */

const BUCKETS_PER_REQUEST = 1000;
/** Bounds the wait for the first row. */
const BUCKETS_MAX = 10_000;

/** @param {URLSearchParams} query */
export function bucketsPage(query) {
  const opening = { title: "Open a bucket", submit: "Open", action: open };
  const actions = [
    button("Open by name", () => formDialog(opening, placeFields())),
    button("Create bucket", createBucket, { kind: "primary", icon: "plus" }),
  ];
  const text = "You may not list the buckets, but you can open a bucket or folder that you have access to.";
  return [
    pageHead({ title: "Buckets", actions }),
    view({
      load,
      render: (listing) => (listing.buckets.length > 0 ? filteredList(listing, query.get("filter") ?? "") : welcome()),
      denied: (error) => [
        card({ title: opening.title, text }, form(opening, placeFields())),
        h(
          "details",
          {},
          h("summary", {}, "Why is there no list?"),
          problem(error, "The list needs the right s3:ListAllMyBuckets."),
        ),
      ],
    }),
  ];
}

/** @param {AbortSignal} signal */
async function load(signal) {
  /** @type {Bucket[]} */
  const buckets = [];
  let token = "";
  do {
    const page = await s3Xml(
      "GET",
      { "max-buckets": BUCKETS_PER_REQUEST, "continuation-token": token || null },
      { signal },
    );
    for (const one of all(page, "Buckets/Bucket"))
      buckets.push({ name: text(one, "Name"), created: text(one, "CreationDate") });
    token = text(page, "ContinuationToken");
  } while (token && buckets.length < BUCKETS_MAX);
  return { buckets, hasMore: token !== "", figures: new Figures(signal) };
}

function welcome() {
  return empty({
    icon: "bucket",
    title: "No buckets yet",
    text: "A bucket holds your files, and is private at first. Create one, then drop files or folders into it.",
    action: button("Create your first bucket", createBucket, { kind: "primary" }),
  });
}

/**
 * @param {Awaited<ReturnType<typeof load>>} listing
 * @param {string} value the first text of the filter
 */
function filteredList({ buckets, hasMore, figures }, value) {
  const [rows, total] = [h("div"), h("span", { role: "status", class: "muted" })];
  const filter = h("input", { type: "search", "aria-label": "Filter buckets", placeholder: "Filter buckets", value });
  const show = () => {
    const found = buckets.filter(({ name }) => name.includes(filter.value.trim().toLowerCase()));
    const text = `No name contains “${filter.value}”.`;
    fill(total, found.length < buckets.length && `${count(found.length)} of `, count(buckets.length, "bucket"));
    fill(
      rows,
      found.length > 0 ? bucketTable(found, figures) : empty({ icon: "search", title: "No bucket matches", text }),
    );
  };
  filter.oninput = () => {
    show();
    history.replaceState(null, "", href("buckets", { filter: filter.value }));
  };
  show();
  return [
    hasMore && notice("info", `These are the first ${count(buckets.length)} buckets. Open the others by name.`),
    h("div", { class: "spread bucket-filter" }, filter, total),
    rows,
    h(
      "p",
      { class: "hint" },
      "Sizes include old versions. In a private bucket, an object's own ACL or a share link can still open that object.",
    ),
  ];
}

/**
 * @param {Bucket[]} buckets
 * @param {Figures} figures
 */
function bucketTable(buckets, figures) {
  const objects = (/** @type {Bucket} */ { name }) =>
    h("a", { class: "bucket-name", href: href("objects", { bucket: name }) }, icon("bucket"), name);
  const settings = (/** @type {Bucket} */ { name }) =>
    h(
      "a",
      { class: "button quiet", href: href("settings", { bucket: name }), "aria-label": `Settings of ${name}` },
      "Settings",
    );
  return table("Buckets", buckets, [
    { title: "Name", cell: objects },
    { title: "Access", kind: "short", cell: ({ name }) => figures.cellsOf(name).access },
    { title: "Objects", kind: "number", cell: ({ name }) => figures.cellsOf(name).objects },
    { title: "Size", kind: "number", cell: ({ name }) => figures.cellsOf(name).bytes },
    { title: "Created", kind: "number", cell: ({ created }) => time(created) },
    { title: "Actions", kind: "actions", cell: settings },
  ]);
}

function placeFields() {
  return h(
    "div",
    { class: "fields" },
    input("Bucket", { name: "bucket", required: true, hint: "A name, or an s3:// address." }),
    input("Prefix", { name: "prefix", hint: "Optional, such as reports/" }),
  );
}

/** @param {import("../../ui/form.js").Values} values */
function open(values) {
  const [bucket, ...path] = values.bucket
    .trim()
    .replace(/^s3:\/\//, "")
    .split("/");
  if (!bucket) throw new Error("Enter the name of a bucket.");
  go("objects", { bucket, prefix: edited(path.join("/") + values.prefix) });
}
