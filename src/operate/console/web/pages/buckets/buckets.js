// The list of buckets: the first page after the sign-in.

import { bucketList, ifAllowed } from "../../api/rights.js";
import { s3 } from "../../api/services.js";
import { session } from "../../api/session.js";
import { fill, h } from "../../lib/dom.js";
import { count, time } from "../../lib/format.js";
import { go, href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { edited, input } from "../../ui/form.js";
import { icon } from "../../ui/icon.js";
import { badge, empty, pageHead } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { view } from "../../ui/view.js";
import { Figures } from "./figures.js";
import { forget, remember, rememberedPlaces } from "./remembered.js";

/** @typedef {import("../../api/rights.js").VisibleBucket & {isRemembered?: true}} Bucket */
/** @typedef {Awaited<ReturnType<typeof load>>} Listing */

const CREATING = { action: "s3:CreateBucket" };
const USES = { list: "", upload: "Upload only", read: "No listing", nothing: "No access" };

/** @param {URLSearchParams} query */
export function bucketsPage(query) {
  const actions = [
    button("Open by name", () => formDialog({ title: "Open a bucket", submit: "Open", action: open }, placeFields())),
    ifAllowed(CREATING, button("Create bucket", createBucket, { kind: "primary", icon: "plus" })),
  ];
  return [
    pageHead({ title: "Buckets", actions }),
    view({ load, render: (listing) => lists(listing, query.get("filter") ?? "") }),
  ];
}

async function createBucket() {
  await (await import("./creation.js")).createBucket();
}

/** @param {AbortSignal} signal */
async function load(signal) {
  const listing = await bucketList(signal);
  /** @type {Bucket[]} */
  const buckets = listing.buckets;
  for (const [name, places] of Map.groupBy(rememberedPlaces(), (place) => place.bucket)) {
    if (buckets.some((bucket) => bucket.name === name)) continue;
    const prefixes = places.map((place) => place.prefix);
    buckets.push({
      name,
      created: null,
      use: "list",
      prefixes: prefixes.includes("") ? [] : prefixes,
      isRemembered: true,
    });
  }
  return { ...listing, buckets, figures: new Figures(signal) };
}

/**
 * @param {Listing} listing
 * @param {string} value the first text of the filter
 */
function lists(listing, value) {
  const filter = h("input", { type: "search", "aria-label": "Filter buckets", placeholder: "Filter buckets", value });
  const total = h("span", { role: "status", class: "muted" });
  const bar = h("div", { class: "spread bucket-filter", hidden: listing.buckets.length === 0 }, filter, total);
  filter.oninput = () => history.replaceState(null, "", href("buckets", { filter: filter.value }));
  const loadOthers = async (/** @type {AbortSignal} */ signal) => {
    const { measureBuckets, otherBuckets } = await import("./all-accounts.js");
    const { buckets, isComplete } = await measureBuckets({ signal });
    const shown = new Set(listing.buckets.map(({ name }) => name));
    const others = buckets.filter(({ name }) => !shown.has(name));
    if (others.length > 0) bar.hidden = false;
    return others.length > 0 && otherBuckets(others, isComplete, filter);
  };
  return [
    !listing.is_complete && notice("info", "The list covers the first 10,000 buckets. Open the others by name."),
    bar,
    listing.buckets.length > 0 ? filteredList(listing, filter, total) : welcome(listing),
    session().mark && view({ load: loadOthers, render: (others) => others, denied: () => h("span") }),
  ];
}

/** @param {Listing} listing */
function welcome({ has_all }) {
  const action = ifAllowed(CREATING, button("Create your first bucket", createBucket, { kind: "primary" }));
  const text = has_all
    ? "A bucket holds your files, and is private at first. Create one, then drop files or folders into it."
    : "No policy lets you into a bucket of this account. If another account shares one with you, open it by name.";
  return empty({ icon: "bucket", title: has_all ? "No buckets yet" : "No bucket is open to you", text, action });
}

/** @type {(listing: Listing, filter: HTMLInputElement, total: HTMLElement) => HTMLElement[]} */
function filteredList({ buckets, figures }, filter, total) {
  const rows = h("div");
  const show = () => {
    const found = buckets.filter(({ name }) => name.includes(filter.value.trim().toLowerCase()));
    const text = `No name contains “${filter.value}”.`;
    fill(total, found.length < buckets.length && `${count(found.length)} of `, count(buckets.length, "bucket"));
    fill(
      rows,
      found.length > 0 ? bucketTable(found, figures) : empty({ icon: "search", title: "No bucket matches", text }),
    );
  };
  filter.addEventListener("input", show);
  show();
  const hint =
    "Sizes include old versions and unfinished uploads. In a private bucket, an object's own ACL or a share link can still open that object.";
  return [rows, h("p", { class: "hint" }, hint)];
}

/**
 * @param {Bucket[]} buckets
 * @param {Figures} figures
 */
function bucketTable(buckets, figures) {
  return table("Buckets", buckets, [
    { title: "Name", cell: nameCell },
    { title: "Access", kind: "short", cell: ({ name }) => figures.cellsOf(name).access },
    { title: "Objects", kind: "number", cell: ({ name }) => figures.cellsOf(name).objects },
    { title: "Size", kind: "number", cell: ({ name }) => figures.cellsOf(name).bytes },
    { title: "Created", kind: "number", cell: ({ created }) => time(created) },
    { title: "Actions", kind: "actions", cell: actionCell },
  ]);
}

/**
 * The name leads to the first folder that the visitor may use.
 * @param {Bucket} bucket
 */
function nameCell({ name, use, prefixes }) {
  const link = (/** @type {string | undefined} */ prefix) => ({ href: href("objects", { bucket: name, prefix }) });
  const [tag, target] =
    use === "nothing" ? /** @type {const} */ (["span"]) : /** @type {const} */ (["a", link(prefixes[0])]);
  return h(
    "div",
    { class: "row" },
    h(tag, { class: "bucket-name", ...target }, icon("bucket"), name),
    prefixes.map((prefix) => h("a", { class: "bucket-name name", ...link(prefix) }, icon("folder"), prefix)),
    USES[use] && badge(USES[use]),
  );
}

/** @param {Bucket} bucket */
function actionCell({ name, isRemembered }) {
  if (isRemembered) {
    const action = () => {
      forget(name);
      go("buckets");
    };
    return button("Forget", action, { kind: "quiet", label: `Forget ${name}` });
  }
  const target = { href: href("settings", { bucket: name }), "aria-label": `Settings of ${name}` };
  const link = h("a", { class: "button quiet", ...target }, "Settings");
  return session().arn.endsWith(":root") ? link : ifAllowed({ action: "s3:GetBucketVersioning", bucket: name }, link);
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
  const place = { bucket, prefix: edited(path.join("/") + values.prefix) };
  go("objects", place);
  // A mistyped name must not stay in the list. The folder's page reports the error.
  s3("GET", { ...place, "list-type": 2, delimiter: "/", "max-keys": 1 }).then(
    () => remember(place),
    () => {},
  );
}
