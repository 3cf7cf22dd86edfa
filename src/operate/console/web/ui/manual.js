// Shows the manual in a dialog. The binary has the pages of docs/operate, and links to other pages stay text.

import { send } from "../api/http.js";
import { fill, h } from "../lib/dom.js";
import { anchorOf, blocksOf, renderBlock } from "../lib/markdown.js";
import { button } from "./button.js";
import { closeWithPage, showDialog } from "./dialog.js";
import { select } from "./form.js";
import { problem } from "./notice.js";

/** @param {string} place such as "disks.md#Slow disks", or without a section "disks.md" */
export async function showManual(place) {
  /** @type {{file: string, title: string}[]} */
  const pages = await read("api/manual");
  pages.sort((one, other) => one.title.localeCompare(other.title));
  const text = h("div", { class: "stack manual", tabindex: -1 });
  /** @type {string[]} */
  const visited = [];
  const show = async (/** @type {string} */ wanted) => {
    const [file, section = ""] = wanted.split("#");
    const page = await read(`api/manual/${file}`);
    visited.push(wanted);
    menu.value = file;
    /** @type {import("../lib/markdown.js").Link} */
    const link = (label, target) => {
      const next = target.startsWith("#") ? file + target : target;
      if (!pages.some((one) => one.file === next.split("#")[0])) return label;
      const onclick = (/** @type {Event} */ event) => {
        event.preventDefault();
        follow(next);
      };
      return h("a", { href: location.hash || "#", onclick }, label);
    };
    const back = visited.length > 1 && button("Back", () => follow(visited.splice(-2)[0]), { icon: "left" });
    const blocks = blocksOf(page.text, anchorOf(section)).map((block) => renderBlock(block, link));
    fill(text, blocks, h("div", { class: "row" }, back, section && button("Show the whole page", () => follow(file))));
  };
  const follow = async (/** @type {string} */ wanted) => {
    await show(wanted).catch((error) => fill(text, problem(error)));
    if (document.activeElement !== menu) text.focus();
    text.closest("dialog")?.scrollTo(0, 0);
  };
  const choices = pages.map(({ file, title }) => /** @type {[string, string]} */ ([file, title.replaceAll("`", "")]));
  const chooser = select("Page", { name: "page", onchange: () => follow(menu.value) }, choices);
  const menu = /** @type {HTMLSelectElement} */ (chooser.querySelector("select"));
  await show(place);
  closeWithPage(showDialog({ title: "Manual", wide: true }, chooser, text));
}

/** @param {string} url */
async function read(url) {
  return JSON.parse((await send("GET", url)).responseText);
}
