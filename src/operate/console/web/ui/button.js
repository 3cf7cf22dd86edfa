// Buttons that run an action.

import { fill, h } from "../lib/dom.js";
import { showDialog } from "./dialog.js";
import { icon } from "./icon.js";
import { problem } from "./notice.js";

/**
 * @typedef {object} Look
 * @property {"primary" | "danger" | "quiet" | "quiet danger"} [kind]
 * @property {import("./icon.js").IconName} [icon]
 * @property {string} [label] the name for screen readers, such as "Delete ann". It must contain the text.
 */

/**
 * Makes a button that ignores clicks while its action runs, and shows the action's error.
 * @param {string} text empty for a button with only an icon and a label
 * @param {() => unknown} action
 * @param {Look} [look]
 */
export function button(text, action, look = {}) {
  const onclick = async () => {
    // `disabled` would take the focus away.
    if (made.ariaBusy) return;
    made.ariaBusy = "true";
    try {
      await action();
    } catch (error) {
      showDialog({ title: "That did not work" }, problem(error));
    } finally {
      made.ariaBusy = null;
    }
  };
  const attributes = { class: `button ${look.kind ?? ""}`, "aria-label": look.label, title: !text && look.label };
  const made = h("button", { type: "button", ...attributes, onclick }, look.icon && icon(look.icon), text);
  return made;
}

/**
 * @param {string} what the name of the text, such as "link"
 * @param {string} text
 */
export function copyButton(what, text) {
  const outcome = h("span", { role: "status", class: "hint" });
  const copy = async () => {
    // Plain HTTP has no `navigator.clipboard`.
    if (navigator.clipboard) await navigator.clipboard.writeText(text);
    else copyByEvent(text);
    fill(outcome, "Copied");
    setTimeout(() => fill(outcome), 3000);
  };
  return h("span", { class: "row" }, button(`Copy ${what}`, copy, { icon: "copy" }), outcome);
}

/** @param {string} text */
function copyByEvent(text) {
  document.oncopy = (event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  const isCopied = document.execCommand("copy");
  document.oncopy = null;
  if (!isCopied) throw new Error("The browser forbids copying. Select the text, and copy it by hand.");
}
