// Adds, changes and removes tags on all objects of a selection. Each object keeps its other tags.

import { isError } from "../../api/http.js";
import { h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { edited, input, select } from "../../ui/form.js";
import { Batch } from "./batch.js";
import { CHANGED, readHead } from "./stored.js";
import { areSame, readTags, writeTags } from "./tags.js";
import { hasChanged } from "./transfer.js";

/** @typedef {Map<string, string | null>} Changes the new value of each key; null removes the tag */

const TAGS_MAX = 10;

/**
 * Resolves to false if the visitor cancels.
 * @param {import("./selection.js").Selection} selection
 */
export async function tagSelection(selection) {
  /** @type {Changes} */
  let changes = new Map();
  const action = (/** @type {unknown} */ _, /** @type {FormData} */ data) => {
    changes = typedChanges(data);
  };
  const rows = h("div", { class: "stack" }, changeRow());
  const add = () => rows.appendChild(changeRow()).querySelector("select")?.focus();
  const isConfirmed = await formDialog(
    { title: `Tag ${count(selection.entries.length, "item")}`, submit: "Apply", action },
    selection.describe(),
    rows,
    h("div", {}, button("Another tag", add, { icon: "plus" })),
    h("p", { class: "hint" }, "All other tags stay. Policies and lifecycle rules that name a tag apply to it at once."),
  );
  if (!isConfirmed) return false;
  await new Batch("Tagged").run("Tagging", (batch) =>
    selection.each(batch, (entry) => change(selection.bucket, entry, changes)),
  );
  return true;
}

function changeRow() {
  const value = input("Value", { name: "value" });
  const onchange = (/** @type {{target: HTMLSelectElement}} */ { target }) => {
    value.hidden = target.value === "remove";
  };
  const way = select("Change", { name: "way", onchange }, [
    ["set", "Add or change"],
    ["remove", "Remove"],
  ]);
  return h("div", { class: "tag-change" }, way, input("Key", { name: "name" }), value);
}

/** @param {FormData} data */
function typedChanges(data) {
  const [ways, names, values] = ["way", "name", "value"].map((field) => data.getAll(field).map(String).map(edited));
  /** @type {Changes} */
  const changes = new Map();
  for (const [at, name] of names.entries()) {
    if (!name && values[at] && ways[at] === "set") throw new Error("Each tag needs a key.");
    if (changes.has(name)) throw new Error(`The key “${name}” stands there twice.`);
    if (name) changes.set(name, ways[at] === "set" ? values[at] : null);
  }
  if (changes.size === 0) throw new Error("Type the key of a tag.");
  return changes;
}

/**
 * @param {string} bucket
 * @param {import("./listing.js").Entry} entry
 * @param {Changes} changes
 */
async function change(bucket, { key, versionId, etag }, changes) {
  const place = { bucket, key, versionId };
  const before = await readTags(place);
  const after = [...new Map([...before, ...changes])].flatMap(([name, value]) =>
    value === null ? [] : [[name, value]],
  );
  if (areSame(before, after)) return;
  if (after.length > TAGS_MAX) throw new Error(`It would have ${after.length} tags, and an object takes ${TAGS_MAX}.`);
  // Writing tags takes no condition. The check is skipped if the visitor may tag the object, but cannot read it.
  const head =
    etag && (await readHead(place).catch((error) => (isError(error, 400, 403) ? null : Promise.reject(error))));
  if (head && hasChanged(etag, head)) throw new Error(CHANGED);
  await writeTags(place, after);
}
