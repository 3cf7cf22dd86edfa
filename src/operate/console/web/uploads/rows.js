// The rows of the upload panel. They change in place, so that a click, the focus or a selection survives an update.

import { ApiError, isError } from "../api/http.js";
import { fill, h, visible } from "../lib/dom.js";
import { size, time } from "../lib/format.js";
import { href } from "../lib/route.js";
import { button } from "../ui/button.js";
import { icon } from "../ui/icon.js";
import { messageOf } from "../ui/notice.js";
import { UnreadableFile } from "./checksum.js";
import { partBytesFor } from "./multipart.js";
import { answer, cancel, FINISHED, groups, pause, resume, retry } from "./queue.js";
import { unfinishedNote } from "./quota.js";

/** @typedef {import("./queue.js").Upload} Upload */
/** @typedef {import("./queue.js").State} State */
/** @typedef {import("../ui/icon.js").IconName} IconName */
/** @typedef {{text: string, icon?: IconName, run: (chosen: Upload[]) => void}} Command */

export const ROWS_PER_STATE = 20;

/** @satisfies {Record<string, Command>} */
const COMMANDS = {
  pause: { text: "Pause", icon: "pause", run: pause },
  resume: { text: "Resume", icon: "play", run: resume },
  retry: { text: "Retry", icon: "refresh", run: retry },
  cancel: { text: "Cancel", icon: "close", run: cancel },
  replace: { text: "Replace", run: (chosen) => answer(chosen, "replace") },
  skip: { text: "Skip", run: (chosen) => answer(chosen, "skip") },
};
/** @type {Record<State, {icon: IconName, tone?: string, commands?: Command[]}>} */
const LOOKS = {
  conflict: { icon: "warning", tone: "warning", commands: [COMMANDS.replace, COMMANDS.skip] },
  failed: { icon: "bad", tone: "bad", commands: [COMMANDS.retry, COMMANDS.cancel] },
  sending: { icon: "upload", commands: [COMMANDS.pause, COMMANDS.cancel] },
  paused: { icon: "pause", commands: [COMMANDS.resume, COMMANDS.cancel] },
  waiting: { icon: "clock", commands: [COMMANDS.pause, COMMANDS.cancel] },
  stored: { icon: "good", tone: "good" },
  skipped: { icon: "file" },
  cancelled: { icon: "file" },
};

/** @type {WeakMap<Upload, () => HTMLElement>} */
const rows = new WeakMap();

/**
 * Shows the first uploads of each state, beginning with those that need the visitor.
 * @param {HTMLElement} list
 */
export function updateRows(list) {
  /** @type {State[][]} */
  const sections = [["conflict"], ["failed"], ["sending", "paused", "waiting"], FINISHED];
  const shown = sections.flatMap((states) => states.flatMap(firstOf).sort((one, next) => one.position - next.position));
  const items = shown.map((upload) => (rows.get(upload) ?? newRow(upload))());
  for (const child of list.querySelectorAll("li")) if (!items.includes(child)) child.remove();
  for (const [index, item] of items.entries()) {
    if (list.children[index] !== item) list.insertBefore(item, list.children[index] ?? null);
  }
}

/**
 * @param {HTMLElement} element
 * @param {string} text
 */
export function setText(element, text) {
  if (element.textContent !== visible(text)) fill(element, text);
}

/** @param {Upload} upload */
export function statusOf({ state, transfer, sentBytes, error, mayBeStored }) {
  const whole = size(transfer.file.size);
  const leftovers = error ? ` · Its parts still take up space: ${sentence(error)}` : "";
  switch (state) {
    case "conflict":
      return conflictOf(transfer);
    case "failed":
      return failureOf(error, transfer);
    case "sending":
      return error ? `${sentence(error)} Trying again.` : `${size(sentBytes)} of ${whole}`;
    case "paused":
      return `Paused · ${size(sentBytes)} of ${whole}`;
    case "waiting":
      return `Waiting · ${whole}`;
    case "stored":
      return `Uploaded · ${whole}`;
    case "skipped":
      return `Skipped${leftovers}`;
    case "cancelled":
      return `Cancelled${mayBeStored ? ", but the file may be stored" : ""}${leftovers}`;
  }
}

/** @param {State} state */
function firstOf(state) {
  const first = [];
  for (const upload of groups[state].members) if (first.push(upload) === ROWS_PER_STATE) break;
  return first;
}

/**
 * Makes a row. The returned function updates it.
 * @param {Upload} upload
 */
function newRow(upload) {
  const { target, file } = upload.transfer;
  const [item, status] = [h("li"), h("p", { class: "hint" })];
  const bar = h("progress", { max: file.size || 1, "aria-label": `Progress of ${target.key}` });
  const update = () => {
    if (item.dataset.state !== upload.state) {
      const look = LOOKS[upload.state];
      [item.dataset.state, item.className] = [upload.state, look.tone ?? ""];
      const note = upload.state === "failed" && isError(upload.error, "QuotaExceeded") && unfinishedNote(target.bucket);
      const detail = h("div", { class: "upload-status" }, status, note, upload.state === "sending" && bar);
      fill(item, icon(look.icon), nameOf(upload), detail, h("div", { class: "upload-commands" }, buttonsOf(upload)));
    }
    setText(status, statusOf(upload));
    bar.value = upload.sentBytes;
    return item;
  };
  rows.set(upload, update);
  return update;
}

/** @param {Upload} upload */
function nameOf({ state, transfer: { target } }) {
  const isObject = state === "stored" && !target.key.endsWith("/");
  const words = [
    h("span", { class: "name" }, target.key),
    " ",
    h("span", { class: "upload-place" }, `in ${target.bucket}`),
  ];
  return h("p", {}, isObject ? h("a", { href: href("object", target) }, words) : words);
}

/** @param {Upload} upload */
function buttonsOf(upload) {
  const commands = upload.error instanceof UnreadableFile ? [COMMANDS.cancel] : LOOKS[upload.state].commands;
  return commands?.map(({ text, icon, run }) => {
    const label = `${text} ${upload.transfer.target.key}`;
    return button(icon ? "" : text, () => run([upload]), { kind: "quiet", icon, label });
  });
}

/** @param {Upload["transfer"]} transfer */
function conflictOf({ existing, file, isInDoubt }) {
  if (existing)
    return `Already exists: ${size(existing.size)}, ${time(existing.modified)}. Yours has ${size(file.size)}.`;
  const doubt = " An answer was lost, so it may be this very file. You lack the right to check.";
  return `Already exists.${isInDoubt ? doubt : ""}`;
}

/**
 * @param {unknown} error
 * @param {Upload["transfer"]} transfer
 */
function failureOf(error, transfer) {
  const parts = transfer.multipart?.isBegun ? " Its sent parts take up space until it is uploaded or cancelled." : "";
  if (!(error instanceof ApiError)) return sentence(error) + parts;
  const id = error.requestId ? ` ${error.code} · Request id ${error.requestId}` : "";
  // The server's message about a quota has its own advice.
  const advice = isError(error, "QuotaExceeded") ? "" : ` ${adviceFor(error, transfer)}`;
  return `${sentence(error)}${advice}${parts}${id}`;
}

/**
 * @param {ApiError} error
 * @param {Upload["transfer"]} transfer
 */
function adviceFor(error, { file, mayReplace }) {
  const bodies = `request bodies of ${size(partBytesFor(file.size))}`;
  if (isError(error, 413)) return `Ask an administrator to let the proxy accept ${bodies}.`;
  if (isError(error, "ConnectionCut")) {
    return `The gateway answers other requests. Check your rights, the quota, and that every proxy accepts ${bodies}.`;
  }
  if (isError(error, "AccessDenied")) {
    return `Ask an administrator for the right to ${mayReplace ? "replace this object" : "upload here"}.`;
  }
  return error.status >= 500 ? "Retry later. The server's log has the cause." : "Correct this, and retry.";
}

/** @param {unknown} error */
function sentence(error) {
  return `${messageOf(error).replace(/[. ]+$/, "")}.`;
}
