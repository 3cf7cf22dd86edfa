// Shows a document that is a list of rules, and adds, edits or deletes one rule at a time.

import { h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { all, element, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { confirmDialog } from "../../ui/dialog.js";
import { table } from "../../ui/table.js";
import { changeDialog, draft, save, summary } from "./editor.js";
import { bind } from "./fields.js";

/** @typedef {import("../../lib/dom.js").Child} Child */
/** @typedef {import("./editor.js").Editor} Editor */
/** @typedef {import("./document.js").Stored} Stored */
/** @typedef {{name: string, words: string, mark?: Child}} Description */
/** @typedef {Description & {edit?: () => unknown, effect?: Child, removal: import("./editor.js").Change}} Row */
/** @typedef {{noun: string, none: string, columns?: [string, string]}} Wording */
/**
 * @typedef {object} XmlRules
 * @property {string[]} paths where the rules stand. A new one joins the first path.
 * @property {string} [id] the child that identifies a rule
 * @property {(rule: Element) => boolean} [only] selects the rules of this list, if the document has others too
 * @property {(root: Element) => Element | ""} [withoutRules] returns the document after its last rule is deleted
 * @property {(editor: Editor, rule: Element) => Child} [effect] makes a button that shows what a rule does
 * @property {(root: Element) => Element} create
 * @property {(rule: Element) => Description} describe
 * @property {import("./fields.js").Field[]} fields
 */

export const RULE_IS_GONE = "Somebody else has changed or deleted this entry. Close this dialog to see the new list.";

/**
 * @param {Editor} editor
 * @param {Wording & {rows: Row[], add: () => unknown}} parts
 */
export function ruleTable(editor, { noun, none, columns = ["Rule", "Effect"], rows, add }) {
  const remove = (/** @type {Row} */ row) =>
    confirmDialog(
      { title: `Delete this ${noun}?`, submit: "Delete", action: () => save(editor, row.removal) },
      h("div", {}, h("strong", {}, row.name), h("p", {}, row.words)),
    );
  const mayDelete = editor.mayChange && (rows.length > 1 || editor.mayRemove);
  const buttons = (/** @type {Row} */ row) => [
    row.effect,
    editor.mayChange &&
      row.edit &&
      button("", row.edit, { kind: "quiet", icon: "edit", label: `Edit ${noun} ${row.name}` }),
    mayDelete && button("", () => remove(row), { kind: "quiet", icon: "trash", label: `Delete ${noun} ${row.name}` }),
  ];
  return [
    summary(editor, rows.length > 0 ? count(rows.length, noun) : none, button(`Add ${noun}`, add, { icon: "plus" })),
    rows.length > 0 &&
      table(editor.setting.title, rows, [
        { title: columns[0], cell: (row) => [h("strong", { class: "name" }, row.name), " ", row.mark] },
        { title: columns[1], cell: (row) => row.words },
        { title: "Actions", kind: "actions", cell: buttons },
      ]),
  ];
}

/**
 * @param {Wording & XmlRules} list
 * @returns {import("./editor.js").Setting["show"]}
 */
export function xmlRules(list) {
  return (editor) => {
    const rows = rulesOf(list, draft(editor)).map((rule) => ({
      ...list.describe(rule),
      edit: () => editRule(editor, list, rule),
      effect: list.effect?.(editor, rule),
      removal: (/** @type {Stored} */ current) => {
        const root = draft(editor, current);
        findRule(list, root, rule).remove();
        if (!editor.setting.removal || rulesOf(list, root).length > 0) return root;
        return list.withoutRules?.(root) ?? "";
      },
    }));
    return ruleTable(editor, { ...list, rows, add: () => editRule(editor, list) });
  };
}

/**
 * @param {Editor} editor
 * @param {Wording & XmlRules} list
 * @param {Element} [rule] missing for a new rule
 */
function editRule(editor, list, rule) {
  const { controls, apply } = bind(list.fields, rule ?? list.create(draft(editor)));
  const change = (/** @type {Stored} */ current, /** @type {FormData} */ data) => {
    const root = draft(editor, current);
    const holder = list.paths[0].replace(/\/?\w+$/, "");
    const parent = holder ? (all(root, holder)[0] ?? root.appendChild(element(holder))) : root;
    apply(rule ? findRule(list, root, rule) : parent.appendChild(list.create(root)), data);
    return root;
  };
  const shownValues = list.fields.flatMap((field) => (rule && (field.fits?.(rule) ?? true) ? field.read(rule) : []));
  const hasMore = (rule?.querySelectorAll(":not(:has(*), :empty)").length ?? 0) > shownValues.filter(Boolean).length;
  const note = hasMore && h("p", { class: "hint" }, `The ${list.noun} has further parts, which stay as they are.`);
  return changeDialog(editor, { title: `${rule ? "Edit" : "Add"} ${list.noun}`, change }, controls, note);
}

/**
 * @param {XmlRules} list
 * @param {Element} root
 */
function rulesOf(list, root) {
  return list.paths.flatMap((path) => all(root, path)).filter((rule) => list.only?.(rule) ?? true);
}

/**
 * Finds a shown rule in a newer document, where its position may differ.
 * @param {XmlRules} list
 * @param {Element} root
 * @param {Element} shown
 */
function findRule(list, root, shown) {
  const rules = rulesOf(list, root);
  const idOf = (/** @type {Element} */ rule) => list.id && text(rule, list.id);
  const found =
    rules.find((rule) => rule.isEqualNode(shown)) ?? rules.find((rule) => idOf(rule) && idOf(rule) === idOf(shown));
  if (!found) throw new Error(RULE_IS_GONE);
  return found;
}
