// The upload queue, docked below every page. Its questions stand in the panel, because a dialog could open at any time
// and take a keystroke that was meant for a form.

import { fill, h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { button } from "../ui/button.js";
import { confirmDialog, showDialog } from "../ui/dialog.js";
import { icon } from "../ui/icon.js";
import { announce, notice } from "../ui/notice.js";
import { table } from "../ui/table.js";
import { answerAll, clearFinished, groups, growing, pathOf, retry, setAll, unfinished, uploads } from "./queue.js";
import { ROWS_PER_STATE, setText, statusOf, updateRows } from "./rows.js";
import { summary } from "./summary.js";

const UPDATE_MILLISECONDS = 250;
const ANNOUNCE_MILLISECONDS = 20_000;

export function uploadPanel() {
  return new Panel().element;
}

class Panel {
  /** @type {Map<HTMLElement, () => unknown>} the parts that are shown only while a condition holds */
  #conditions = new Map();
  #headline = h("strong");
  #figures = h("span", { class: "hint" });
  #question = h("strong");
  #bar = h("progress", { "aria-label": "Progress of all uploads" });
  #list = h("ul", { class: "upload-list", tabindex: 0, "aria-label": "Files" });
  #toggle = button("", () => this.#expand(Boolean(this.#list.hidden)), { kind: "quiet", label: "List of uploads" });
  #timer = 0;
  #announced = { phase: "", at: 0 };

  constructor() {
    const words = h("p", {}, this.#headline, " ", this.#figures);
    this.element = h(
      "section",
      { class: "uploads", "aria-label": "Uploads", hidden: true, onclick: () => this.#update() },
      this.#when(isOpen, this.#bar),
      h("div", { class: "upload-head" }, this.#toggle, words, this.#commands()),
      this.#when(() => groups.conflict.files, this.#questionNotice()),
      this.#list,
    );
    this.#when(() => isOpen() || Object.values(groups).some((group) => group.files), this.element);
    this.#expand(true);
    uploads.addEventListener("changed", () => this.#updateSoon());
  }

  #commands() {
    /** @type {[text: string, action: () => unknown, condition: () => unknown][]} */
    const commands = [
      ["Pause all", () => setAll("paused"), () => groups.sending.files],
      ["Resume all", () => setAll("waiting"), () => groups.paused.files],
      ["Retry all", () => retry([...groups.failed.members]), () => groups.failed.files],
      ["Show all", showAll, () => Object.values(groups).some((group) => group.members.size > ROWS_PER_STATE)],
      ["Cancel all", cancelAll, isOpen],
      ["Clear list", clearFinished, () => !isOpen()],
    ];
    const buttons = commands.map(([text, action, when]) => this.#when(when, button(text, action, { kind: "quiet" })));
    return h("div", { class: "upload-commands" }, buttons);
  }

  #questionNotice() {
    const scope = h("span", {}, " “All” includes the other chosen files that exist already.");
    const words = h(
      "p",
      {},
      this.#question,
      this.#when(() => groups.sending.files + groups.paused.files + growing.size, scope),
    );
    const answers = [button("Replace all", () => answerAll("replace")), button("Skip all", () => answerAll("skip"))];
    return notice("warning", h("div", { class: "spread" }, words, h("div", { class: "row" }, answers)));
  }

  /**
   * @param {() => unknown} condition
   * @param {HTMLElement} part
   */
  #when(condition, part) {
    this.#conditions.set(part, condition);
    return part;
  }

  /** @param {boolean} isExpanded */
  #expand(isExpanded) {
    this.#list.hidden = !isExpanded;
    fill(this.#toggle, icon(isExpanded ? "down" : "up")).ariaExpanded = String(isExpanded);
  }

  #updateSoon() {
    this.#timer ||= setTimeout(() => {
      this.#timer = 0;
      this.#update();
    }, UPDATE_MILLISECONDS);
  }

  #update() {
    const restoreFocus = this.#keepFocus();
    const { headline, figures, share } = summary();
    const conflicts = groups.conflict.files;
    const question = count(conflicts, "file already exists. Replace it?", "files already exist. Replace them?");
    setText(this.#headline, headline);
    setText(this.#figures, figures);
    setText(this.#question, conflicts ? question : "");
    this.#bar.value = share;
    this.#bar.classList.toggle("bad", groups.failed.files > 0);
    for (const [part, condition] of this.#conditions) part.hidden = !condition();
    updateRows(this.#list);
    restoreFocus();
    if (!this.element.hidden) this.#announce(`${headline}. ${figures}. ${this.#question.textContent}`);
    if (groups.sending.files) this.#updateSoon();
  }

  /** Notes the focus. The returned function passes it on, for example from "Pause" to "Resume". */
  #keepFocus() {
    const before = /** @type {HTMLElement} */ (document.activeElement);
    if (!this.element.contains(before)) return () => {};
    const around = before.closest("li, .upload-head > div");
    return () => {
      // A row that begins to ask must not put "Replace" under a finger that was about to pause.
      const next = around?.matches("[data-state=conflict]") ? null : around?.querySelector("button:not([hidden])");
      const heirs = [before, next, this.#list, this.#toggle, document.querySelector("main")];
      /** @type {HTMLElement} */ (heirs.find((heir) => heir?.checkVisibility())).focus({ preventScroll: true });
    };
  }

  /**
   * Tells a screen reader of a start, an end, a first failure or a first question, and now and then of the progress.
   * @param {string} text
   */
  #announce(text) {
    const phase = groups.sending.files ? `${groups.failed.files > 0} ${groups.conflict.files > 0}` : text;
    if (phase === this.#announced.phase && Date.now() - this.#announced.at < ANNOUNCE_MILLISECONDS) return;
    this.#announced = { phase, at: Date.now() };
    announce(text);
  }
}

function isOpen() {
  return unfinished.size + growing.size > 0;
}

function cancelAll() {
  const text = h("p", {}, "Uploaded files stay. All others leave the queue, and their sent parts are removed.");
  return confirmDialog(
    { title: "Cancel all uploads?", submit: "Stop uploading", action: () => setAll("cancelled") },
    text,
  );
}

function showAll() {
  const { conflict, failed, sending, paused, waiting } = groups;
  const all = [conflict, failed, sending, paused, waiting].flatMap((group) => [...group.members]);
  const list = table("Unfinished uploads", all, [
    { title: "Name", cell: (upload) => pathOf(upload.transfer.target) },
    { title: "State", cell: statusOf },
  ]);
  showDialog({ title: "Unfinished uploads", wide: true }, h("div", { tabindex: 0 }, list));
}
