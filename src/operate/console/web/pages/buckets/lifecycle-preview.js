// Shows the objects that lifecycle rules touch, as the server counts them.

import { isError } from "../../api/http.js";
import { s3Xml } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { count, size } from "../../lib/format.js";
import { text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { closeWithPage, showDialog } from "../../ui/dialog.js";
import { messageOf, notice } from "../../ui/notice.js";
import { askEffect } from "./effects.js";
import { texts } from "./fields.js";

/** @typedef {{rule: string} | {document: string}} Subject */
/** @typedef {{count: number, bytes: number, first_keys: string[]}} Figures */
/**
 * @typedef {object} Part the answer to one call
 * @property {{id: string, prefix: string | null}[]} rules
 * @property {number} examined
 * @property {Record<string, Figures>} actions
 * @property {keyof typeof DOUBTS | null} doubt
 * @property {string | null} next
 */

const KEYS_MAX = 10;
/** Rules whose prefix is compared with the bucket's names. */
const PREFIXES_MAX = 5;
/** @type {Record<string, string>} */
const ACTIONS = {
  remove: "Deleted for good",
  hide: "Hidden behind a delete marker",
  abort: "Ended, with their parts",
  held: "Held back by a lock, by replication or by a restore",
};
/** The reasons why the server cannot count all objects. */
const DOUBTS = {
  listing:
    "Cairn has not counted, because you may not list all objects, old versions or uploads that the rules select.",
  tags: "Cairn has not counted, because a rule selects by tag, and you may not read the tags of all objects.",
  migration:
    "The bucket is migrating, and only the copies are counted. The rules start at the finish, and then delete the other objects too.",
};

/**
 * Returns the preview of the rules that would delete more than before, or nothing if the document has no such rule.
 * @param {string} bucket
 * @param {string} document
 */
export async function reviewRules(bucket, document) {
  if (!document) return null;
  const due = new Tally(bucket, { document }, false);
  await due.step();
  if (isError(due.failure, 400, 501) && !isError(due.failure, "ProxyError")) throw due.failure;
  if (!due.failure && due.rules.length === 0) return null;
  const open = [...new Set(due.rules.flatMap(({ prefix }) => (prefix && !prefix.endsWith("/") ? prefix : [])))];
  const ids = due.rules.slice(0, PREFIXES_MAX).map(({ id }) => `“${id}”`);
  const more = due.rules.length > ids.length ? ` and ${count(due.rules.length - ids.length)} more` : "";
  const named = due.rules.length === 1 ? `the rule ${ids} deletes` : `the rules ${ids.join(", ")}${more} delete`;
  return [
    h(
      "p",
      {},
      due.failure ? "The rules may delete data." : `After this change, ${named} data.`,
      " This cannot be undone.",
    ),
    await Promise.all(open.slice(0, PREFIXES_MAX).map((prefix) => neighbours(bucket, prefix))),
    preview(due),
  ];
}

/**
 * @param {string} bucket
 * @param {string} rule the id of a saved rule
 */
export function showTouched(bucket, rule) {
  closeWithPage(showDialog({ title: `Objects of the rule “${rule}”` }, preview(new Tally(bucket, { rule }, false))));
}

/**
 * Warns of a prefix without a slash. The first keys of a preview may all lie in the folder that the visitor means.
 * @param {string} bucket
 * @param {string} prefix
 */
async function neighbours(bucket, prefix) {
  const query = { bucket, "list-type": 2, prefix, delimiter: "/", "max-keys": KEYS_MAX, "encoding-type": "url" };
  const root = await s3Xml("GET", query).catch(() => null);
  const names = [...texts(root, "CommonPrefixes/Prefix"), ...texts(root, "Contents/Key")]
    .map((name) => decodeURIComponent(name.replaceAll("+", " ")))
    .filter((name) => name !== `${prefix}/`);
  const further = text(root, "IsTruncated") === "true" ? " and more" : "";
  return notice(
    "warning",
    h("strong", {}, `The prefix “${prefix}” selects all objects whose names begin with it.`),
    names.length > 0 && h("p", {}, `That includes ${names.map((name) => `“${name}”`).join(", ")}${further}.`),
    h("p", {}, "If you mean only the folder, cancel and add the slash."),
  );
}

/** The sum of the server's answers for one time. */
class Tally {
  /** @type {Part["rules"]} */
  rules = [];
  /** @type {Map<string, Figures>} */
  actions = new Map();
  examined = 0;
  /** @type {Part["doubt"]} */
  doubt = null;
  hasEnded = false;
  /** @type {unknown} */
  failure = null;
  /** @type {string | null} */
  #next = null;

  /**
   * @param {string} bucket
   * @param {Subject} subject
   * @param {boolean} ever whether actions count that are not due yet
   */
  constructor(bucket, subject, ever) {
    this.bucket = bucket;
    this.subject = subject;
    this.ever = ever;
  }

  /** @param {AbortSignal} [signal] */
  async step(signal) {
    const body = { subject: this.subject, ever: this.ever, after: this.#next };
    try {
      this.#add(await askEffect("lifecycle", { bucket: this.bucket }, { body, signal }));
    } catch (error) {
      if (!signal?.aborted) this.failure = error;
    }
  }

  /** @param {Part} part */
  #add(part) {
    for (const [name, more] of Object.entries(part.actions)) {
      const sum = this.actions.get(name) ?? { count: 0, bytes: 0, first_keys: [] };
      const first_keys = [...new Set([...sum.first_keys, ...more.first_keys])].slice(0, KEYS_MAX);
      this.actions.set(name, { count: sum.count + more.count, bytes: sum.bytes + more.bytes, first_keys });
    }
    this.rules = part.rules;
    this.examined += part.examined;
    this.doubt ??= part.doubt;
    this.#next = part.next;
    this.hasEnded = !part.next;
  }
}

/**
 * Counts until the end of the bucket, until the visitor stops, or until the element has left the page.
 * @param {Tally} due
 */
function preview(due) {
  const ever = new Tally(due.bucket, due.subject, true);
  const figures = h("div", { class: "stack" });
  const state = h("p", { role: "status", class: "hint" });
  /** @type {AbortController | null} */
  let running = null;
  const toggle = button("Stop counting", () => (running ? running.abort() : void run()));
  const draw = () => {
    const failure = due.failure ?? ever.failure;
    const hasEnded = due.hasEnded && ever.hasEnded;
    const doubt = due.doubt ?? ever.doubt;
    const read = `${count(Math.min(due.examined, ever.examined), "version or upload", "versions and uploads")} read`;
    const end = doubt ? "The count is not complete." : `The count is complete: ${read}.`;
    fill(state, hasEnded ? end : `${running ? "Counting" : "Stopped"}: ${read} so far.`);
    toggle.hidden = hasEnded;
    fill(toggle, running ? "Stop counting" : "Go on counting");
    fill(
      figures,
      Boolean(failure) && notice("bad", h("strong", {}, "The preview has failed."), h("p", {}, messageOf(failure))),
      doubt && notice("warning", DOUBTS[doubt]),
      block("Due at once", due),
      block("Due at once or later", ever),
    );
  };
  const run = async () => {
    const own = new AbortController();
    running = own;
    due.failure = ever.failure = null;
    const work = async (/** @type {Tally} */ tally) => {
      while (!tally.hasEnded && !tally.failure && !own.signal.aborted) {
        await tally.step(own.signal);
        if (!shown.isConnected) own.abort();
        draw();
      }
    };
    draw();
    await Promise.all([work(due), work(ever)]);
    running = null;
    draw();
  };
  const scope = "The figures cover today's objects, each old version too. The rules also apply to future objects.";
  const shown = h(
    "div",
    { class: "stack" },
    figures,
    h("p", { class: "hint" }, scope),
    h("div", { class: "spread" }, state, toggle),
  );
  run();
  return shown;
}

/**
 * @param {string} title
 * @param {Tally} tally
 */
function block(title, { actions, hasEnded, doubt }) {
  const isComplete = hasEnded && !doubt;
  const lines = [...actions].map(([name, figures]) => {
    const amount = `${count(figures.count, name === "abort" ? "upload" : "object")}, ${size(figures.bytes)}`;
    const keys = figures.first_keys.map((key) => h("li", { class: "name" }, key));
    return [
      h(
        "p",
        {},
        `${ACTIONS[name] ?? name.replace("move", "Moved")}: `,
        h("strong", {}, !isComplete && "at least ", amount),
      ),
      keys.length > 0 && h("ul", {}, keys, figures.count > keys.length && h("li", {}, "…")),
    ];
  });
  const none = h("p", {}, isComplete ? "Nothing." : "Unknown, because the count is not complete.");
  return h(
    "div",
    { class: "touched", role: "group", "aria-label": title },
    h("h3", {}, title),
    actions.size > 0 ? lines : none,
  );
}
