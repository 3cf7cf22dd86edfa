// The server's version, and the ways into the manual.

import { session } from "../api/session.js";
import { h } from "../lib/dom.js";
import { button } from "./button.js";

export function about() {
  const { version } = session();
  return h("p", { class: "about hint" }, version && `Cairn ${version} · `, manualLink("Help", "console.md"));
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
