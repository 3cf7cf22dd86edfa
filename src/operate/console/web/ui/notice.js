// Messages: notices in a page, errors, toasts, and announcements for screen readers.

import { ApiError, isError } from "../api/http.js";
import { byId, fill, h } from "../lib/dom.js";
import { icon } from "./icon.js";

/** @typedef {"good" | "info" | "warning" | "bad"} Tone */

const TOAST_MILLISECONDS = 6000;

/**
 * @param {Tone} tone
 * @param {import("../lib/dom.js").Children} content
 */
export function notice(tone, ...content) {
  return h("div", { class: `notice ${tone}` }, icon(tone), h("div", {}, content));
}

/**
 * Says what has happened, what to do, and the id of the request.
 * @param {unknown} error
 * @param {string} [advice] replaces the usual advice
 */
export function problem(error, advice = adviceFor(error)) {
  const id = error instanceof ApiError && error.requestId && `${error.code} · Request id ${error.requestId}`;
  const quotesArns = isError(error, 403) && messageOf(error).includes(" is not authorized to ");
  const shown = notice(
    isError(error, 403) ? "warning" : "bad",
    h("strong", {}, quotesArns ? "You may not do this." : messageOf(error)),
    quotesArns && h("p", { class: "hint" }, messageOf(error)),
    advice && h("p", {}, advice),
    id && h("p", { class: "hint" }, id),
  );
  shown.role = "alert";
  return shown;
}

/** @param {unknown} error */
export function messageOf(error) {
  if (isError(error, "ServiceUnavailable", "SlowDown", 503) && !isError(error, "GatewayAway", "UsageUnavailable")) {
    return "The metadata or the disks do not answer, or are too busy.";
  }
  const text = error instanceof Error ? error.message : String(error);
  return text.replace(/^[a-z]+ /, (word) => word[0].toUpperCase() + word.slice(1));
}

/**
 * Confirms a finished action.
 * @param {string} text
 */
export function toast(text) {
  const shown = h("div", { class: "toast" }, icon("good"), h("span", {}, text));
  fill(byId("toasts"), shown);
  setTimeout(() => shown.remove(), TOAST_MILLISECONDS);
}

/**
 * Tells a screen reader about progress.
 * @param {string} text
 */
export function announce(text) {
  fill(byId("announcements"), text);
}

/** @param {unknown} error */
function adviceFor(error) {
  if (!(error instanceof ApiError) || isError(error, 429, 501, "Refused", "PreconditionFailed")) return "";
  if (isError(error, "InvalidTag"))
    return "Each tag needs its own key. Use letters, digits, spaces and the signs +=._:/@-";
  if (isError(error, "GatewayAway")) return "Check the server and the network, and whether the change was made.";
  if (isError(error, "ProxyError")) return "Check the proxy's limits and paths.";
  if (isError(error, "AccessDenied", "403", "Forbidden")) return "If you need this right, ask an administrator.";
  if (isError(error, 404)) return "Check the name. Somebody may have deleted it.";
  if (isError(error, 503)) return "Try again in a moment. An administrator sees the cause on the page Cluster.";
  return error.status >= 500 ? "Try again. The server's log has the cause." : "Correct this, and try again.";
}
