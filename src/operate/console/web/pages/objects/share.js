// The dialog that makes a link for other people.

import { isError } from "../../api/http.js";
import { link } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { time } from "../../lib/format.js";
import { copyButton } from "../../ui/button.js";
import { closeWithPage, showDialog } from "../../ui/dialog.js";
import { form, input, select } from "../../ui/form.js";
import { notice } from "../../ui/notice.js";
import { CHANGED, linked } from "./stored.js";

const LIVES = {
  600: "10 minutes",
  3600: "1 hour",
  43200: "12 hours",
  86400: "1 day",
  259200: "3 days",
  604800: "7 days",
};
const LOOPBACK = /^((.*\.)?localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1?\])$/;

/**
 * @param {import("./stored.js").Place} place
 * @param {string} [etag] of the object that the visitor has seen
 */
export function share(place, etag) {
  const action = async (/** @type {import("../../ui/form.js").Values} */ { seconds }) => {
    const made = await link("share", { ...linked(place), etag, seconds: Number(seconds) }).catch((error) => {
      throw isError(error, 412) ? new Error(CHANGED) : error;
    });
    fill(step, outcome(made)).querySelector("input")?.focus();
  };
  const life = select("Valid for", { name: "seconds", value: "86400" }, Object.entries(LIVES));
  const step = h("div", { class: "stack" }, form({ submit: "Create link", action }, life));
  const terms =
    "Anyone with the link can read this version, even after you sign out. If the bucket has versions and you may " +
    "read them, the link outlasts an ordinary delete. Otherwise it ends when the object is replaced. " +
    "It also ends if the version is deleted for good, or if you lose the right to read it.";
  closeWithPage(showDialog({ title: `Share ${place.key}` }, h("p", { class: "muted" }, terms), step));
}

/** @param {{url: string, expires?: string}} made */
function outcome({ url, expires }) {
  const { hostname } = new URL(url);
  const hint = `Valid until ${time(expires)}, your time.`;
  return [
    input("Link", { name: "link", value: url, readonly: true, hint, onfocus: (event) => event.target.select() }),
    copyButton("link", url),
    LOOPBACK.test(hostname) &&
      notice(
        "warning",
        h("strong", {}, `This link names ${hostname}, so it works only on this computer.`),
        h("p", {}, "Give the server's setting ", h("code", {}, "public-url"), " an address that others can reach."),
      ),
  ];
}
