// Modal dialogs.

import { h, keepFocus } from "../lib/dom.js";
import { form, input } from "./form.js";
import { icon } from "./icon.js";

/** @typedef {import("../lib/dom.js").Child} Child */
/** @typedef {{title: string, wide?: boolean}} Head */

/**
 * Opens a dialog, which leaves the document when it closes. Its first control gets the focus.
 * @param {Head} head
 * @param {Child[]} content
 */
export function showDialog({ title, wide }, ...content) {
  const restoreFocus = keepFocus();
  const onclose = () => {
    dialog.remove();
    restoreFocus();
  };
  const closer = { type: "button", class: "button quiet closer", "aria-label": "Close", onclick: () => dialog.close() };
  /** @type {HTMLDialogElement} */
  const dialog = h(
    "dialog",
    { class: wide ? "dialog wide" : "dialog", "aria-label": title, onclose },
    h("div", { class: "stack" }, h("h2", { class: "name" }, title), content),
    h("button", closer, icon("close")),
  );
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/**
 * Closes a dialog when the visitor leaves its page, because it would seem to be about the next one.
 * @param {HTMLDialogElement} dialog
 * @param {() => unknown} [isBusy] keeps it open
 */
export function closeWithPage(dialog, isBusy) {
  const { hash } = location;
  const close = () => location.hash !== hash && !isBusy?.() && dialog.close();
  addEventListener("hashchange", close);
  dialog.addEventListener("close", () => removeEventListener("hashchange", close));
}

/**
 * Asks in a dialog, which stays open until `action` succeeds. Resolves to false if the visitor cancels.
 * @param {Head & Parameters<typeof form>[0]} parts
 * @param {Child[]} fields
 * @returns {Promise<boolean>}
 */
export async function formDialog(parts, ...fields) {
  /** @type {Promise<unknown> | undefined} */
  let running;
  /** @type {typeof parts.action} */
  const action = async (values, data) => {
    running = (async () => parts.action(values, data))();
    await running.catch((error) => {
      running = undefined;
      throw error;
    });
    dialog.close();
  };
  const cancel = h("button", { type: "button", class: "button", onclick: () => dialog.close() }, "Cancel");
  const dialog = showDialog(parts, form({ ...parts, action, buttons: [parts.buttons, cancel] }, fields));
  closeWithPage(dialog, () => running);
  if (parts.danger && !dialog.querySelector("input, select, textarea")) cancel.focus();
  await new Promise((resolve) => dialog.addEventListener("close", resolve));
  // Closing the dialog does not stop a request, so the caller still learns of its outcome.
  return running ? running.then(() => true) : false;
}

/**
 * Asks before something is destroyed. With `name`, the visitor must type it.
 * @param {Head & {submit: string, name?: string, action: (values: import("./form.js").Values) => unknown}} parts
 * @param {Child[]} explanation
 */
export function confirmDialog({ name, ...parts }, ...explanation) {
  const action = (/** @type {import("./form.js").Values} */ values) => {
    if (name && values.confirmation.trim() !== name) throw new Error(`That is not “${name}”. Nothing was changed.`);
    return parts.action(values);
  };
  const question = name && input(`Type “${name}” to confirm`, { name: "confirmation", required: true });
  return formDialog({ ...parts, action, danger: true }, explanation, question);
}
