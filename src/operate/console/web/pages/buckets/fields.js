// Form fields that are bound to elements of an XML document. A field writes only if the visitor has changed it, and
// only to its own elements, so everything that a form does not show stays in the document.

import { h } from "../../lib/dom.js";
import { all, element } from "../../lib/xml.js";
import { check, editable, edited, input, select, textArea } from "../../ui/form.js";

/**
 * @typedef {object} Field
 * @property {(parent: Element) => string[]} read
 * @property {(parent: Element, values: string[]) => void} write
 * @property {(name: string, values: string[]) => HTMLElement} control
 * @property {(typed: string[], before: string[]) => string[]} parse
 * @property {(parent: Element) => boolean} [fits] false leaves the field out, and its elements alone
 * @property {(choice: string) => boolean} [appliesTo] gets the form's first choice; false hides and empties the field
 * @property {boolean} [half] shares its line with a neighbour
 */
/** @typedef {Partial<Field> & {hint?: string, required?: boolean}} Options */
/** @typedef {Record<string, string>} Choices the text for each value */

const OUTSIDE_XML = /[^\t\n\r\x20-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u;

/**
 * Returns the controls for `shown`, and a function that carries their changes over to a copy or a successor of it.
 * @param {Field[]} fields
 * @param {Element} shown
 */
export function bind(fields, shown) {
  const fitting = fields.filter((field) => field.fits?.(shown) ?? true);
  const boxes = fitting.map((field, index) =>
    h("fieldset", { role: "none", class: field.half && "half" }, field.control(`${index}`, field.read(shown))),
  );
  const onchange = () => {
    const choice = controls.querySelector("select")?.value ?? "";
    for (const [index, box] of boxes.entries())
      box.hidden = box.disabled = fitting[index].appliesTo?.(choice) === false;
  };
  const controls = h("div", { class: "setting-fields", onchange }, boxes);
  onchange();
  const apply = (/** @type {Element} */ target, /** @type {FormData} */ data) => {
    for (const [index, field] of fitting.entries()) {
      const before = field.read(shown);
      const after = field.parse(data.getAll(`${index}`).map(String), before);
      if (OUTSIDE_XML.test(after.join())) throw new Error("XML cannot hold this control character. Remove it.");
      if (before.toSorted().join("\0") !== after.toSorted().join("\0")) field.write(target, after);
    }
  };
  return { controls, apply };
}

/**
 * @param {Element | null} parent
 * @param {string} path
 */
export function texts(parent, path) {
  return all(parent, path).map((found) => found.textContent ?? "");
}

/**
 * @param {Element} parent
 * @param {string} path
 */
export function has(parent, path) {
  return all(parent, path).length > 0;
}

/**
 * Replaces the elements at a path. Makes missing ancestors, and removes those that become empty.
 * @param {Element} parent
 * @param {string} path
 * @param {(string | Element[])[]} contents one for each new element
 */
export function put(parent, path, contents) {
  const [name, ...rest] = path.split("/");
  if (rest.length === 0) {
    for (const old of all(parent, name)) old.remove();
    parent.append(...contents.map((content) => element(name, content)));
    return;
  }
  const child = all(parent, name)[0] ?? parent.appendChild(element(name));
  put(child, rest.join("/"), contents);
  if (child.children.length === 0) child.remove();
}

/**
 * @param {string} path
 * @param {Options} options
 * @param {Field["control"]} control
 * @returns {Field}
 */
function field(path, options, control) {
  return {
    read: (parent) => texts(parent, path),
    write: (parent, values) => put(parent, path, values),
    parse: (typed) => typed.filter(Boolean).map(edited),
    control,
    ...options,
  };
}

/** @type {(label: string, path: string, options?: Options) => Field} */
export const textField = (label, path, { hint, required, ...options } = {}) =>
  field(path, options, (name, [value = ""]) => input(label, { name, hint, required, value: editable(value) }));

/** Keeps the element of an empty text. @type {Field["parse"]} */
export const keepEmpty = (typed) => typed.map(edited);

/** @type {(label: string, path: string, options?: Options) => Field} */
export const numberField = (label, path, { hint, required, ...options } = {}) =>
  field(path, { half: true, ...options }, (name, [value]) =>
    input(label, { name, hint, required, value, type: "number", min: 0 }),
  );

/** Has one element for each line. @type {(label: string, path: string, options?: Options) => Field} */
export const linesField = (label, path, { hint, required, ...options } = {}) => {
  const parse = (/** @type {string[]} */ [typed]) => (typed.match(/\S(.*\S)?/g) ?? []).map(edited);
  return field(path, { parse, ...options }, (name, values) =>
    textArea(label, { name, hint, required, rows: 2, value: values.map(editable).join("\n") }),
  );
};

/** @type {(label: string, path: string, choices: Choices, options?: Options) => Field} */
export const choiceField = (label, path, choices, { hint, ...options } = {}) =>
  field(path, options, (name, values) => select(label, { name, hint, value: values[0] }, including(choices, values)));

/** Has one element for each checked box. @type {(label: string, path: string, choices: Choices) => Field} */
export const boxesField = (label, path, choices) =>
  field(path, {}, (name, values) => {
    const boxes = including(choices, values).map(([value, text]) =>
      check(text, { name, value, checked: values.includes(value) }),
    );
    return h("fieldset", {}, h("legend", {}, label), h("div", { class: "setting-boxes" }, boxes));
  });

/** @type {(label: string, path: string, options?: Options & {on?: string, off?: string}) => Field} */
export const switchField = (label, path, { hint, on = "Enabled", off = "Disabled", ...options } = {}) => {
  /** @type {Field["parse"]} */
  const parse = (typed, before) => (typed.length > 0 ? [on] : before.map(() => off));
  return field(path, { parse, ...options }, (name, [value]) => check(label, { name, hint, checked: value === on }));
};

/**
 * Returns the choices, followed by the stored values that they lack.
 * @param {Choices} choices
 * @param {string[]} values
 */
function including(choices, values) {
  return Object.entries({ ...choices, ...Object.fromEntries(values.map((value) => [value, choices[value] ?? value])) });
}
