// The editor of policies, inline policies and trust policies. Only the server judges a document.

import { may } from "../../api/rights.js";
import { fill, h } from "../../lib/dom.js";
import { readable } from "../../lib/json.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { form, textArea } from "../../ui/form.js";
import { source } from "../../ui/layout.js";
import { announce, problem, toast } from "../../ui/notice.js";
import { isPlainVisitor } from "./identities.js";
import { controlOf, muted, nameField } from "./parts.js";
import { POLICY_TEMPLATES, templateFields } from "./templates.js";

/** @import {Identities, Stored} from "./identities.js" */
/** @typedef {typeof POLICY_TEMPLATES} Templates */

/**
 * Asks for a name and a document. Resolves to the name, or to false if the visitor cancels.
 * @param {Identities} identities
 * @param {object} parts
 * @param {string} parts.title
 * @param {string} [parts.purpose]
 * @param {Templates} [parts.templates]
 * @param {(made: {name: string, text: string}) => unknown} parts.create
 */
export async function documentDialog(identities, { title, purpose, templates = POLICY_TEMPLATES, create }) {
  const hint = "JSON, as on AWS. If this stays empty, the template is used.";
  const [name, area] = [nameField(), textArea("Document", { name: "text", rows: 12, hint })];
  const picker = templatePicker(identities, templates, area);
  const typedName = () => controlOf(name).value.trim();
  const action = async () => create({ name: typedName(), text: await picker.text() });
  const fields = [purpose && muted(purpose), name, picker.element, area];
  return (await formDialog({ title, submit: title, wide: true, action }, fields)) && typedName();
}

/**
 * Edits a stored document whose text has just been read. A visitor who may not save it gets only the text.
 * @param {Identities} identities
 * @param {{stored: Stored, text: string, action: string, templates?: Templates, onSaved?: () => void}} parts
 *   `action` is the action of IAM that saves the document
 */
export function editor(identities, { stored, text, action: saving, templates = POLICY_TEMPLATES, onSaved }) {
  const value = readable(text);
  if (!identities.mayChange) return source("Document", value);
  const rows = Math.min(Math.max(value.split("\n").length + 2, 10), 28);
  const area = textArea("Document", { name: "text", value, rows, required: true, hint: stored.note });
  const theirs = h("div", { class: "stack" });
  const picker = templatePicker(identities, templates, area);
  let known = text;
  const action = async () => {
    // Neither API has a conditional write, so a change between this read and the write goes unnoticed.
    const [mine, present] = [await picker.text(), await stored.read()];
    if (present !== known && present !== mine) {
      known = present;
      fill(theirs, h("h3", {}, "Their version"), source("Their version", readable(present)));
      throw new Error(
        "Somebody else has changed this document. Nothing was saved. Save again to replace their version.",
      );
    }
    await stored.write(mine);
    known = mine;
    fill(theirs);
    toast("Saved the policy.");
    onSaved?.();
  };
  const made = form(
    { submit: "Save", action },
    h("details", {}, h("summary", {}, "Start from a template"), picker.element),
    area,
    theirs,
  );
  if (isPlainVisitor()) {
    may({ action: `iam:${saving}` }).then((isAllowed) => isAllowed || made.replaceWith(source("Document", value)));
  }
  return made;
}

/**
 * @param {Identities} identities
 * @param {Templates} templates
 * @param {HTMLElement} area the field that gets the document
 */
function templatePicker(identities, templates, area) {
  const { element, build } = templateFields("Template", identities, templates);
  const outcome = h("div");
  let isUnused = false;
  element.oninput = area.oninput = (event) => {
    isUnused = event.currentTarget === element;
  };
  /** Returns the document to save. Refuses if the visitor's last input is not in it. */
  const text = async () => {
    const { value } = controlOf(area);
    if (value && isUnused) {
      throw new Error("The document lacks your changes to the template. Choose “Use template”, or edit the document.");
    }
    return value || (await build()).text;
  };
  const use = button("Use template", async () => {
    try {
      fill(outcome);
      controlOf(area).value = (await build()).text;
      isUnused = false;
      announce("The template has replaced the document.");
    } catch (error) {
      fill(outcome, problem(error));
    }
  });
  // Enter would save the old document.
  element.onkeydown = (event) => {
    if (event.key !== "Enter" || !(event.target instanceof HTMLInputElement)) return;
    event.preventDefault();
    use.click();
  };
  return { element: h("div", { class: "stack access-templates" }, element, outcome, h("div", {}, use)), text };
}
