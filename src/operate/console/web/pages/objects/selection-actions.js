// The buttons that work on a selection. Their dialogs load at the first click, which keeps the first page small.

import { ifAllowed, may, visibleBuckets } from "../../api/rights.js";
import { h } from "../../lib/dom.js";
import { currentRoute } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { deleteEntries } from "./delete.js";
import { Selection } from "./selection.js";

/** @typedef {import("./listing.js").Entry} Entry */

/** With more buckets, Copy is offered without asking for each. */
const TRIED_BUCKETS_MAX = 50;

/** @param {{bucket: string, folder: string, chosen: () => Entry[], onChanged: () => void}} list */
export function selectionActions({ bucket, folder, chosen, onChanged }) {
  const place = { bucket, prefix: folder };
  const selection = () => new Selection(place, chosen());
  const download = async () => (await import("./download-selection.js")).downloadSelection(selection());
  const transfer = async (/** @type {"Copy" | "Move"} */ verb) =>
    (await (await import("./transfer-selection.js")).transferSelection(verb, selection())) && onChanged();
  const tag = async () => (await (await import("./tag-selection.js")).tagSelection(selection())) && onChanged();
  const remove = async () => chosen().length > 0 && (await deleteEntries(bucket, chosen())) && onChanged();

  const here = (/** @type {string} */ action) => ({ action, ...place });
  const read = here("s3:GetObject");
  const removal = here(currentRoute().query.get("versions") ? "s3:DeleteObjectVersion" : "s3:DeleteObject");
  const kind = "quiet";
  const remover = ifAllowed(removal, button("Delete selected", remove, { kind: "quiet danger", icon: "trash" }));
  const copier = button("Copy", () => transfer("Copy"), { kind, icon: "copy" });
  const mover = button("Move", () => transfer("Move"), { kind, icon: "move" });
  showToWriters(bucket, copier, mover);
  const buttons = [
    ifAllowed(read, button("Download", download, { kind, icon: "download" })),
    ifAllowed(read, copier),
    ifAllowed([read, here("s3:DeleteObject")], mover),
    ifAllowed([here("s3:GetObjectTagging"), here("s3:PutObjectTagging")], button("Tag", tag, { kind, icon: "tag" })),
    remover,
  ];
  const deleteChosen = () => void (remover.checkVisibility() && remover.click());
  return Object.assign(h("div", { class: "row selection-actions" }, buttons), { deleteChosen });
}

/**
 * Hides the controls until the visitor is known to have a place for a copy.
 * @param {string} likely the bucket to try first
 * @param {HTMLElement[]} controls
 */
export async function showToWriters(likely, ...controls) {
  for (const control of controls) control.hidden = true;
  if (await mayWriteSomewhere(likely)) for (const control of controls) control.hidden = false;
}

/** @param {string} likely */
async function mayWriteSomewhere(likely) {
  const mayWrite = (/** @type {string} */ bucket) => may({ action: "s3:PutObject", bucket, prefix: "" });
  if (await mayWrite(likely)) return true;
  const buckets = await visibleBuckets().catch(() => null);
  if (!buckets || buckets.length > TRIED_BUCKETS_MAX) return true;
  return (await Promise.all(buckets.map(({ name }) => mayWrite(name)))).includes(true);
}
