// The parts from which pages are laid out.

import { h, visible } from "../lib/dom.js";
import { icon } from "./icon.js";

/** @typedef {import("../lib/dom.js").Child} Child */
/** @typedef {{label: string, href: string, current?: boolean}} Place */

/**
 * Makes the head of a page, and names the browser's tab after it.
 * @param {{title: string, trail?: Place[], marks?: Child, text?: Child, actions?: Child, tabs?: Place[]}} parts
 */
export function pageHead({ title, trail, marks, text, actions, tabs }) {
  document.title = `${visible(title)} · Cairn`;
  return h(
    "div",
    { class: "page-head" },
    trail && places("trail", "Breadcrumbs", trail),
    h(
      "div",
      { class: "spread" },
      h("div", { class: "row" }, h("h1", { class: "name" }, title), marks),
      actions && h("div", { class: "row" }, actions),
    ),
    text && h("p", { class: "muted" }, text),
    tabs && places("tabs", "Views", tabs),
  );
}

/**
 * Makes a row of links.
 * @param {"trail" | "tabs" | "segments"} look
 * @param {string} label
 * @param {Place[]} list
 */
export function places(look, label, list) {
  const links = list.map((place) => h("a", { href: place.href, "aria-current": place.current && "page" }, place.label));
  return h("nav", { class: look, "aria-label": label }, links);
}

/**
 * Makes a named section of a page.
 * @param {{title: string, text?: Child, actions?: Child}} head
 * @param {Child[]} content
 */
export function card({ title, text, actions }, ...content) {
  const words = h("div", {}, h("h2", {}, title), text && h("p", { class: "muted" }, text));
  const head = h("div", { class: "spread" }, words, actions && h("div", { class: "row" }, actions));
  return h("section", { class: "card", "aria-label": title }, head, content);
}

/** @param {([string, Child] | false)[]} pairs */
export function facts(pairs) {
  const rows = pairs.map((pair) => pair && [h("dt", {}, pair[0]), h("dd", {}, pair[1])]);
  return h("dl", { class: "facts" }, rows);
}

/**
 * @param {string} text
 * @param {import("./notice.js").Tone} [tone]
 * @param {import("./icon.js").IconName} [symbol]
 */
export function badge(text, tone, symbol = tone) {
  return h("span", { class: `badge ${tone ?? ""}` }, symbol && icon(symbol), text);
}

/**
 * Explains why there is nothing to show, and offers the next step.
 * @param {{icon: import("./icon.js").IconName, title: string, text: Child, action?: Child}} parts
 */
export function empty(parts) {
  const words = [h("strong", {}, parts.title), h("p", {}, parts.text)];
  return h("div", { class: "empty" }, icon(parts.icon), words, parts.action);
}

/**
 * Shows text with its line breaks. It can get the focus, so that the keyboard can scroll it.
 * @param {string} label
 * @param {string} text
 */
export function source(label, text) {
  return h("pre", { class: "source", tabindex: 0, role: "group", "aria-label": label }, text);
}
