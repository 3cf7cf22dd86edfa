// Hands downloads to the browser, which streams them to the disk.

import { link } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { count, size } from "../../lib/format.js";
import { formDialog } from "../../ui/dialog.js";
import { nameOf } from "./keys.js";
import { linked, readStart } from "./stored.js";

export const REFUSALS_ARE_NAMED = "If an object is forbidden or archived, the ZIP file names it in NOT-INCLUDED.txt.";

/** @param {import("./stored.js").Place} place */
export async function download(place) {
  // The page never learns why a download fails, so it tries one byte first.
  await readStart(place, 1);
  save((await link("object", { ...linked(place), save: true })).url);
}

/** @param {{bucket: string, prefix: string}} folder */
export async function downloadFolder(folder) {
  const { url, objects, bytes } = await link("folder", folder);
  if (!objects) throw new Error("This folder holds nothing to download.");
  await formDialog(
    { title: `Download ${nameOf(folder.prefix) || folder.bucket}`, submit: "Download", action: () => save(url) },
    h("p", {}, `The folder holds ${count(objects, "object")} with ${size(bytes)}.`),
    h("p", { class: "muted" }, REFUSALS_ARE_NAMED),
  );
}

/** @param {string} url */
function save(url) {
  h("a", { href: url, download: true }).click();
}
