// Downloads a selection as one ZIP file. zip/selection.rs says why the selection is sent twice.

import { sendSignedIn } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { count, size } from "../../lib/format.js";
import { encodeQuery } from "../../lib/route.js";
import { formDialog, showDialog } from "../../ui/dialog.js";
import { notice } from "../../ui/notice.js";
import { download, REFUSALS_ARE_NAMED } from "./download.js";

/** The limits of the server, which closes the connection of a larger request before the page can read why. */
const SELECTED_MAX = 10_000;
const SELECTION_BYTES_MAX = 4 * 2 ** 20 - 64;
const LIMITS = `A ZIP file takes up to ${count(SELECTED_MAX)} selected items, and 100,000 objects in all.`;

/** @param {import("./selection.js").Selection} selection */
export async function downloadSelection(selection) {
  const { bucket, prefix, entries } = selection;
  const [first] = entries;
  if (entries.length === 1 && first.kind === "object") {
    return download({ bucket, key: first.key, versionId: first.versionId });
  }
  const json = documentOf(selection);
  if (entries.length > SELECTED_MAX) throw new Error(`${LIMITS} Select fewer, or download their folder.`);
  if (new Blob([json]).size > SELECTION_BYTES_MAX) {
    throw new Error("The selected names are too long for one ZIP file. Select fewer, or download their folder.");
  }
  const asked = `api/links/selection?${encodeQuery({ bucket, prefix })}`;
  const answer = await sendSignedIn("POST", asked, { body: `selection=${json}` });
  const { url, objects, bytes } = JSON.parse(answer.responseText);
  if (!objects) throw new Error("The selection holds nothing to download.");
  await formDialog(
    { title: `Download ${count(entries.length, "item")}`, submit: "Download", action: () => post(url, json) },
    selection.describe(),
    h("p", {}, `The ZIP file holds ${count(objects, "object")} with ${size(bytes)}.`),
    h("p", { class: "hint" }, `${REFUSALS_ARE_NAMED} ${LIMITS}`),
  );
}

/** @param {import("./selection.js").Selection} selection */
function documentOf(selection) {
  const below = (/** @type {{key: string}} */ { key }) => key.slice(selection.prefix.length);
  const objects = [...selection.current, ...selection.old].map((entry) => {
    const { versionId, size = 0, modified = "" } = entry;
    return { key: below(entry), name: selection.pathOf(entry), version_id: versionId, size, modified };
  });
  return JSON.stringify({ folders: selection.folders.map(below), objects });
}

/**
 * Posts the selection from a hidden frame, so that an error cannot take the place of the page and end its uploads.
 * @param {string} url
 * @param {string} json
 */
async function post(url, json) {
  // The frame stays, because no event tells when the browser has taken the download over.
  const frame = h("iframe", { src: "api/zip/form", hidden: true, title: "Download" });
  await new Promise((resolve) => {
    frame.onload = resolve;
    document.body.append(frame);
  });
  const holder = frame.contentDocument;
  if (!holder) {
    frame.remove();
    throw new Error("The download has not begun, because the gateway does not answer. Try again.");
  }
  // A download loads no document, so this event means an error.
  frame.onload = () => {
    frame.remove();
    const reason = "The server may be away, or busy with other ZIP files. Try again in a moment.";
    showDialog({ title: "The download has not begun" }, notice("bad", reason));
  };
  const field = h("input", { type: "hidden", name: "selection", value: json });
  const action = new URL(url, location.href).href;
  holder.body.appendChild(h("form", { method: "post", enctype: "text/plain", action }, field)).submit();
  field.value = "";
}
