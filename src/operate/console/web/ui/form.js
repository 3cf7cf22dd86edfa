// Forms and their fields. A form keeps its values when the server refuses them.

import { fill, h, visible } from "../lib/dom.js";
import { problem } from "./notice.js";

/** @typedef {import("../lib/dom.js").Child} Child */
/** @typedef {Record<string, string>} Values a checked box has "on", and an unchecked one is missing */
/** @typedef {import("../lib/dom.js").Attributes & {name: string, value?: string, hint?: string}} Field */

let lastId = 0;

/**
 * @param {object} parts
 * @param {string} parts.submit the text of the button
 * @param {(values: Values, data: FormData) => unknown} parts.action
 * @param {boolean} [parts.danger]
 * @param {Child} [parts.buttons] further buttons
 * @param {string} [parts.advice] replaces the usual advice below an error
 * @param {Child[]} fields
 */
export function form({ submit, action, danger, buttons, advice }, ...fields) {
  const outcome = h("div");
  const sender = h("button", { class: `button primary ${danger ? "danger" : ""}` }, submit);
  const onsubmit = async (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    if (sender.ariaBusy) return;
    sender.ariaBusy = "true";
    fill(outcome);
    try {
      const data = new FormData(made);
      await action(/** @type {Values} */ (Object.fromEntries(data)), data);
    } catch (error) {
      fill(outcome, problem(error, advice)).scrollIntoView({ block: "nearest" });
    } finally {
      sender.ariaBusy = null;
    }
  };
  const made = h("form", { class: "stack", onsubmit }, fields, outcome, h("div", { class: "row" }, sender, buttons));
  return made;
}

/**
 * Makes an `<input>`. It cannot hold a line break, so pass a stored name through `editable`.
 * @param {string} label
 * @param {Field} field
 */
export function input(label, { hint, ...attributes }) {
  const plain = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
  return labelled(label, h("input", { ...plain, ...attributes }), hint);
}

/**
 * Returns a stored name in a form that an `<input>` can hold. `edited` turns it back.
 * @param {string} name
 */
export function editable(name) {
  return visible(name.replaceAll("‹U+", "‹U+2039›U+"));
}

/** @param {string} text */
export function edited(text) {
  return text.replace(/‹U\+([0-9A-F]{4})›/g, (_, digits) => String.fromCharCode(Number.parseInt(digits, 16)));
}

/**
 * @param {string} label
 * @param {Field} field
 */
export function textArea(label, { hint, value = "", ...attributes }) {
  const control = h("textarea", { rows: 14, autocapitalize: "off", spellcheck: "false", ...attributes });
  control.value = value;
  control.setSelectionRange(0, 0);
  return labelled(label, control, hint);
}

/**
 * @param {string} label
 * @param {Field} field
 * @param {[value: string, text: string][]} choices
 */
export function select(label, { hint, value, ...attributes }, choices) {
  const options = choices.map(([own, text]) => h("option", { value: own, selected: own === value }, text));
  return labelled(label, h("select", attributes, options), hint);
}

/**
 * Makes a check box, or with `type: "radio"` a radio button.
 * @param {string} label
 * @param {Field} field
 */
export function check(label, { hint, ...attributes }) {
  const made = labelled(label, h("input", { type: "checkbox", ...attributes }), hint);
  made.className = "check";
  return made;
}

/**
 * @param {string} label
 * @param {HTMLElement} control
 * @param {string} [hint]
 */
function labelled(label, control, hint) {
  control.id = `field-${++lastId}`;
  if (hint) control.setAttribute("aria-describedby", `${control.id}-hint`);
  const below = hint && h("p", { id: `${control.id}-hint`, class: "hint" }, hint);
  return h("div", { class: "field" }, h("label", { for: control.id }, label), control, below);
}
