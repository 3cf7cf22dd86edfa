// Turns the Markdown of the manual into elements. It knows only what the manual uses, and all else stays text.

import { h } from "./dom.js";

/** @typedef {import("./dom.js").Child} Child */
/** @typedef {(text: Child, target: string) => Child} Link */

const BLOCK = /^ *```.*\n[\s\S]*?^ *```$|^#.*|(?:^(?! *```|#).+\n?)+/gm;
const INLINE = /`([^`]+)`|\*\*(.+?)\*\*|\*(\w[^*`]*)\*|(!?)\[([^\]]+)\]\(([^)]+)\)/g;
const ITEM = /^(?:- |\d+\. )/m;

/**
 * Returns the name by which links lead to a heading.
 * @param {string} heading
 */
export function anchorOf(heading) {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, "")
    .trim()
    .replaceAll(" ", "-");
}

/**
 * Returns the blocks of a page, or those of one section with its subsections. The first block is the heading.
 * @param {string} text
 * @param {string} [anchor]
 */
export function blocksOf(text, anchor) {
  const blocks = [...(text.match(BLOCK) ?? [])];
  const level = (/** @type {string} */ block) => block.match(/^#+/)?.[0].length ?? Number.POSITIVE_INFINITY;
  const first = blocks.findIndex((block) => block.startsWith("#") && anchorOf(block) === anchor);
  if (first < 0) return blocks;
  const end = blocks.findIndex((block, index) => index > first && level(block) <= level(blocks[first]));
  return blocks.slice(first, end < 0 ? undefined : end);
}

/**
 * @param {string} block
 * @param {Link} link
 * @returns {Child}
 */
export function renderBlock(block, link) {
  const lines = block.trim().split("\n");
  if (lines[0].startsWith("```")) return h("pre", { class: "source", tabindex: 0 }, lines.slice(1, -1).join("\n"));
  if (block.startsWith("#")) return h("h3", {}, inline(block.replace(/^#+ /, ""), link));
  if (block.startsWith("|")) return tableOf(lines, link);
  if (block.search(ITEM) !== 0) return h("p", {}, inline(block, link));
  const items = block.split(ITEM).slice(1);
  const start = block.match(/^\d+/)?.[0];
  return h(start ? "ol" : "ul", { start }, ...items.map((item) => h("li", {}, inline(item, link))));
}

/**
 * @param {string[]} lines
 * @param {Link} link
 */
function tableOf(lines, link) {
  const [titles, , ...rows] = lines.map((line) => line.split(/(?<!\\)\|/).slice(1, -1));
  const content = (/** @type {string} */ cell) => inline(cell.replaceAll("\\|", "|"), link);
  const head = titles.map((title) => h(title.trim() ? "th" : "td", {}, content(title)));
  const cells = (/** @type {string[]} */ row) =>
    row.map((cell, index) => h("td", { "data-title": titles[index]?.trim() }, h("div", {}, content(cell))));
  const body = rows.map((row) => h("tr", {}, cells(row)));
  return h("div", { class: "table" }, h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body)));
}

/**
 * @param {string} source
 * @param {Link} link
 * @returns {Child[]}
 */
function inline(source, link) {
  const text = source.trim().replace(/\s+/g, " ");
  /** @type {Child[]} */
  const parts = [];
  let done = 0;
  for (const { 0: whole, 1: code, 2: strong, 3: stressed, 4: isPicture, 5: label, 6: target, index } of text.matchAll(
    INLINE,
  )) {
    parts.push(text.slice(done, index));
    if (code) parts.push(h("code", {}, code));
    else if (strong) parts.push(h("strong", {}, inline(strong, link)));
    else if (stressed) parts.push(h("em", {}, stressed));
    else if (!isPicture) parts.push(link(inline(label, link), target));
    done = index + whole.length;
  }
  return [...parts, text.slice(done)];
}
