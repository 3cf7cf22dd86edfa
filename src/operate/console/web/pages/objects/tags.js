// Shows and edits the tags of an object.

import { ifAllowed } from "../../api/rights.js";
import { s3, s3Xml } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { all, element, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { editable, edited, input } from "../../ui/form.js";
import { card, facts } from "../../ui/layout.js";
import { toast } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { CHANGED, readHead } from "./stored.js";

/** @typedef {import("./stored.js").Place} Place */

/**
 * @param {Place} place
 * @param {AbortSignal} [signal]
 * @returns {Promise<[string, string][]>}
 */
export async function readTags(place, signal) {
  const tagging = await s3Xml("GET", { ...place, tagging: "" }, { signal });
  return all(tagging, "TagSet/Tag").map((tag) => [text(tag, "Key"), text(tag, "Value")]);
}

/** @param {Place} place */
export function tagsCard(place) {
  const shown = view({
    load: (signal) => readTags(place, signal),
    render: (tags) => (tags.length > 0 ? facts(tags) : h("p", { class: "muted" }, "No tags.")),
    denied: () => h("p", { class: "muted" }, "You may not read the tags."),
  });
  const edit = async () => (await editTags(place)) && shown.reload();
  const { bucket, key, versionId } = place;
  const need = (/** @type {string} */ verb) => ({
    action: `s3:${verb}Object${versionId ? "Version" : ""}Tagging`,
    bucket,
    key,
  });
  const actions = ifAllowed([need("Get"), need("Put")], button("Edit tags", edit, { kind: "quiet" }));
  return ifAllowed(need("Get"), card({ title: "Tags", actions }, shown));
}

/** @param {Place} place */
async function editTags(place) {
  const seen = await identify(place);
  const tags = await readTags(place);
  const action = async (/** @type {unknown} */ _, /** @type {FormData} */ data) => {
    // Writing tags takes no condition, and naming the version would need a further right.
    const [now, stored] = await Promise.all([identify(place), readTags(place)]);
    const typed = typedTags(data);
    // An attempt whose answer was lost may have stored the typed tags.
    if (now !== seen || !(areSame(stored, tags) || areSame(stored, typed))) throw new Error(CHANGED);
    await writeTags(place, typed);
    toast("Saved the tags");
  };
  const rows = h("div", { class: "stack" });
  const addRow = ([name, value] = ["", ""]) => {
    const remove = () => {
      row.remove();
      adder.focus();
    };
    const row = h(
      "div",
      { class: "object-tag" },
      input("Key", { name: "name", value: editable(name) }),
      input("Value", { name: "value", value: editable(value) }),
      button("", remove, { icon: "trash", label: `Remove tag ${name}` }),
    );
    return rows.appendChild(row);
  };
  const adder = button("Add tag", () => addRow().querySelector("input")?.focus(), { icon: "plus" });
  for (const tag of tags) addRow(tag);
  if (tags.length === 0) addRow();
  return formDialog({ title: "Edit tags", submit: "Save", action }, rows, h("div", {}, adder));
}

/** @param {Place} place */
async function identify(place) {
  const head = await readHead(place);
  return `${head.etag} ${head["x-amz-version-id"]} ${head["last-modified"]}`;
}

/** @type {(one: string[][], other: string[][]) => boolean} */
export const areSame = (one, other) => JSON.stringify(one.toSorted()) === JSON.stringify(other.toSorted());

/** @param {FormData} data */
function typedTags(data) {
  const [names, values] = ["name", "value"].map((field) => data.getAll(field).map((one) => edited(String(one))));
  return names.map((name, at) => [name, values[at]]).filter(([name, value]) => name || value);
}

/**
 * @param {Place} place
 * @param {string[][]} typed
 */
export async function writeTags(place, typed) {
  const tags = typed.map(([name, value]) => element("Tag", element("Key", name), element("Value", value)));
  await s3("PUT", { ...place, tagging: "" }, { document: element("Tagging", element("TagSet", tags)) });
}
