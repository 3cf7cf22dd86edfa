// The dialog with links for other people. It opens with a link.

import { isError } from "../../api/http.js";
import { link } from "../../api/services.js";
import { session } from "../../api/session.js";
import { ENDPOINT_IS_A_GUESS } from "../../lib/addresses.js";
import { fill, h } from "../../lib/dom.js";
import { time } from "../../lib/format.js";
import { copyButton } from "../../ui/button.js";
import { closeWithPage, showDialog } from "../../ui/dialog.js";
import { input, select } from "../../ui/form.js";
import { notice, problem } from "../../ui/notice.js";
import { readReach } from "./address.js";
import { CHANGED, linked } from "./stored.js";

/** @typedef {import("./stored.js").Place} Place */

const LIVES = {
  600: "10 minutes",
  3600: "1 hour",
  43200: "12 hours",
  86400: "1 day",
  259200: "3 days",
  604800: "7 days",
};
const USUAL_LIFE = "86400";
const LOOPBACK = /^((.*\.)?localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1?\])$/;
const TERMS =
  "The link cannot be revoked, and works after you sign out. If the bucket has versions and you may read them, it " +
  "outlasts an ordinary delete. Otherwise it ends when the object is replaced. It also ends if the version is " +
  "deleted for good, or if you lose the right to read it.";

/**
 * @param {Place} place
 * @param {string} [etag] of the object that the visitor has seen
 */
export async function share(place, etag) {
  const { hash } = location;
  const [reach, first] = await Promise.all([readReach(place).catch(() => null), timedLink(place, etag, USUAL_LIFE)]);
  if (location.hash !== hash) return;
  const shown = h("div", { class: "stack" }, first);
  const onchange = async (/** @type {{target: HTMLSelectElement}} */ { target }) => {
    const seconds = target.value;
    // The old link must not be copied for the new time.
    fill(shown, h("p", { class: "loading", role: "status" }, "Loading…"));
    const made = await timedLink(place, etag, seconds);
    if (target.value === seconds) fill(shown, made);
  };
  const stays = `It works for as long as the object stays public. ${session().public_url ? "" : ENDPOINT_IS_A_GUESS}`;
  const dialog = showDialog(
    { title: `Share ${place.key}` },
    reach?.state === "public" && [linkField("Public URL", reach.url, stays), h("h3", {}, "Or a link that expires")],
    shown,
    select("Valid for", { name: "seconds", value: USUAL_LIFE, onchange }, Object.entries(LIVES)),
    h("details", {}, h("summary", {}, "When the link ends early"), h("p", { class: "muted" }, TERMS)),
  );
  closeWithPage(dialog);
}

/**
 * Returns a new link's field, or else the reason why there is none.
 * @param {Place} place
 * @param {string | undefined} etag
 * @param {string} seconds
 */
async function timedLink(place, etag, seconds) {
  try {
    const { url, expires } = await link("share", { ...linked(place), etag, seconds: Number(seconds) });
    const { hostname } = new URL(url);
    return [
      linkField("Link", url, `Anyone with the link can read this version. Valid until ${time(expires)}, your time.`),
      LOOPBACK.test(hostname) &&
        notice(
          "warning",
          h("strong", {}, `This link names ${hostname}, so it works only on this computer.`),
          h("p", {}, "Give the server's setting ", h("code", {}, "public-url"), " an address that others can reach."),
        ),
    ];
  } catch (error) {
    return problem(isError(error, 412) ? new Error(CHANGED) : error);
  }
}

/**
 * @param {"Link" | "Public URL"} label
 * @param {string} url
 * @param {string} hint
 */
function linkField(label, url, hint) {
  return [
    input(label, { name: label, value: url, readonly: true, hint, onfocus: (event) => event.target.select() }),
    copyButton(label[0].toLowerCase() + label.slice(1), url),
  ];
}
