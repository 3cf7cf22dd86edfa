// Shows the content of an object. Media go into elements that run no scripts, and all text is shown as source.

import { isError } from "../../api/http.js";
import { link, s3 } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { element } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { input } from "../../ui/form.js";
import { card, empty, source } from "../../ui/layout.js";
import { view } from "../../ui/view.js";
import { isBeingRestored } from "./details.js";
import { nameOf } from "./keys.js";
import { linked, readStart } from "./stored.js";

/** @typedef {import("./stored.js").Place} Place */
/** @typedef {import("./stored.js").Head} Head */

const TEXT_BYTES_MAX = 2 ** 20;
/** Enough to tell text from other data. */
const SAMPLE_BYTES = 4096;
/** A picture is loaded whole, unlike audio and video. */
const PICTURE_BYTES_MAX = 64 * 2 ** 20;
const MEDIA = /** @type {const} */ ([
  { tag: "img", types: /^image\/(?!svg)/, names: /\.(avif|bmp|gif|ico|jpe?g|png|webp)$/i },
  { tag: "audio", types: /^audio\//, names: /\.(aac|flac|m4a|mp3|oga|ogg|opus|wav)$/i },
  { tag: "video", types: /^video\//, names: /\.(m4v|mkv|mov|mp4|ogv|webm)$/i },
]);

/**
 * @param {Place} place
 * @param {Head} head
 * @param {() => unknown} reload loads the page's data again
 */
export function previewCard(place, head, reload) {
  const shown = view({
    load: (signal) => preview(place, head, signal),
    render: (content) => content,
    denied: (error) => isError(error, "InvalidObjectState") && archived(place, head, reload),
  });
  return card({ title: "Preview" }, shown);
}

/**
 * @param {Place} place
 * @param {Head} head
 * @param {AbortSignal} signal
 */
async function preview(place, head, signal) {
  const sample = await readStart(place, SAMPLE_BYTES, signal);
  const [bytes, type = ""] = [Number(head["content-length"]), head["x-cairn-stored-content-type"]?.toLowerCase()];
  const url = async () => (await link("object", linked(place))).url;
  if (bytes === 0) return noPreview("This object is empty.");
  if (head["content-type"] === "application/pdf") return pdf(await url());
  if (sample.startsWith("%PDF-")) return noPreview("This PDF lacks the type application/pdf. Download it to read it.");
  if (isText(sample)) {
    const text = bytes <= SAMPLE_BYTES ? sample : await readStart(place, TEXT_BYTES_MAX, signal);
    const cut = bytes > TEXT_BYTES_MAX && "This is the first MiB. Download the object to read the rest.";
    return [source("Content", cut ? text.replace(/\ufffd$/, "") : text), cut && h("p", { class: "hint" }, cut)];
  }
  const tag = (MEDIA.find(({ types }) => types.test(type)) ?? MEDIA.find(({ names }) => names.test(place.key)))?.tag;
  if (!tag) return noPreview("Download this object to open it in another program.");
  if (tag === "img" && bytes > PICTURE_BYTES_MAX) return noPreview("This picture is very large. Download it instead.");
  const name = nameOf(place.key);
  const attributes = tag === "img" ? { alt: name } : { "aria-label": name, controls: true, preload: "metadata" };
  const media = h(tag, { ...attributes, class: "object-media", src: await url() });
  media.onerror = () => media.replaceWith(noPreview("This browser cannot show the file. Download it instead."));
  return media;
}

/**
 * Judges by the content, because types are often missing or false. A few odd bytes may be Latin-1.
 * @param {string} sample
 */
function isText(sample) {
  return !sample.includes("\0") && sample.split("\ufffd").length - 1 <= sample.length / 10;
}

/** @param {string} text */
function noPreview(text) {
  return empty({ icon: "file", title: "No preview", text });
}

/** @param {string} url */
function pdf(url) {
  const action = h("a", { class: "button", href: url, target: "_blank", rel: "noopener" }, "Open PDF");
  return empty({ icon: "file", title: "PDF document", text: "It opens in a tab of its own.", action });
}

/**
 * @param {Place} place
 * @param {Head} head
 * @param {() => unknown} reload
 */
function archived(place, head, reload) {
  if (isBeingRestored(head)) {
    const text = "Cairn is fetching a copy from the archive.";
    return empty({ icon: "clock", title: "Being restored", text, action: button("Check again", reload) });
  }
  const action = button("Restore", async () => (await restore(place)) && reload());
  return empty({ icon: "clock", title: "Archived", text: "Restore this object before you read or copy it.", action });
}

/** @param {Place} place */
function restore(place) {
  const action = (/** @type {import("../../ui/form.js").Values} */ { days }) =>
    s3("POST", { ...place, restore: "" }, { document: element("RestoreRequest", element("Days", days)) });
  const hint = "The readable copy is removed after this time. The object stays in the archive.";
  return formDialog(
    { title: `Restore ${nameOf(place.key)}`, submit: "Restore", action },
    input("Days", { name: "days", type: "number", min: 1, max: 36_500, value: "7", required: true, hint }),
  );
}
