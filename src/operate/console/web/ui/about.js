// The server's version, and the ways into the manual.

import { session } from "../api/session.js";
import { h } from "../lib/dom.js";
import { button } from "./button.js";

export function about() {
  const { version, mark } = session();
  const help = manualLink("Help", mark ? "console.md" : "console-files.md");
  return h("p", { class: "about hint" }, version && h("span", {}, `Cairn ${version}`), help);
}

/**
 * Makes a link that opens the manual above the page.
 * @param {string} text
 * @param {string} place such as "disks.md#Slow disks"
 */
export function manualLink(text, place) {
  const made = button(text, async () => (await import("./manual.js")).showManual(place));
  made.className = "manual-link";
  return made;
}
