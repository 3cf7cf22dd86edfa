// Shows the content of an object. Media go into elements that run no scripts, and all text is shown as source.

import { isError } from "../../api/http.js";
import { ifAllowed } from "../../api/rights.js";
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
import { kindOf } from "./kinds.js";
import { linked, readStart } from "./stored.js";

/** @typedef {import("./stored.js").Place} Place */
/** @typedef {import("./stored.js").Head} Head */

const TEXT_BYTES_MAX = 2 ** 20;
/** Enough to tell text from other data. */
const SAMPLE_BYTES = 4096;
/** A picture is loaded whole, unlike audio and video. */
const PICTURE_BYTES_MAX = 64 * 2 ** 20;
/** @type {Partial<Record<import("./kinds.js").Kind, "img" | "audio" | "video">>} */
const MEDIA_TAGS = { picture: "img", audio: "audio", video: "video" };
/** The viewer's list of pages would take half of the frame. */
const PDF_VIEW = "#navpanes=0&view=FitH";
const PDF_CAUTION = "A PDF can ask questions and hold links of its own. Never type a secret key into it.";
const TABS = /^text\/tab-separated-values|\.tsv(\.gz|\.bz2)?$/i;

// A link in a framed PDF replaces the console's own tab, and could lead to a false sign-in.
addEventListener("beforeunload", (event) => {
  if (document.querySelector(".object-pdf")) event.preventDefault();
});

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
  const bytes = Number(head["content-length"]);
  const type = head["x-cairn-stored-content-type"] ?? "";
  const kind = kindOf(place.key, type);
  if (bytes === 0) return noPreview("This object is empty.");
  if (sample.startsWith("%PDF-") || (kind === "pdf" && sample.slice(0, 1024).includes("%PDF-"))) return pdf(place);
  const whole = bytes <= SAMPLE_BYTES ? sample : undefined;
  const text =
    isText(sample) && (async () => shownText(whole ?? (await readStart(place, TEXT_BYTES_MAX, signal)), bytes));
  const isParquet = sample.startsWith("PAR1") && !text;
  if (isParquet || kind === "table") {
    const format = isParquet ? "parquet" : TABS.test(`${type} ${place.key}`) ? "tsv" : "csv";
    const { tablePreview } = await import("./table-preview.js");
    return tablePreview({ place, format, compression: compressionOf(sample), text, signal });
  }
  if (text) return text();
  const tag = MEDIA_TAGS[kind];
  if (!tag) return noPreview("Download this object to open it in another program.");
  if (tag === "img" && bytes > PICTURE_BYTES_MAX) return noPreview("This picture is very large. Download it instead.");
  const name = nameOf(place.key);
  const attributes = tag === "img" ? { alt: name } : { "aria-label": name, controls: true, preload: "metadata" };
  const media = h(tag, { ...attributes, class: "object-media", src: (await link("object", linked(place))).url });
  media.onerror = () => media.replaceWith(noPreview("This browser cannot show the file. Download it instead."));
  return media;
}

/**
 * @param {string} start
 * @param {number} bytes the size of the whole object
 */
function shownText(start, bytes) {
  const cut = bytes > TEXT_BYTES_MAX && "This is the first MiB. Download the object to read the rest.";
  return [source("Content", cut ? start.replace(/\ufffd$/, "") : start), cut && h("p", { class: "hint" }, cut)];
}

/**
 * The second byte of gzip is invalid in UTF-8.
 * @param {string} sample
 */
function compressionOf(sample) {
  if (sample.startsWith("\x1f\ufffd")) return "GZIP";
  return /^BZh\d1AY&SY/.test(sample) ? "BZIP2" : "NONE";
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

/**
 * The link forces the type, so the bytes go only to the browser's PDF viewer. That viewer refuses a frame with the
 * attribute `sandbox`, and runs the PDF's scripts at once. So the frame waits for a click.
 * @param {Place} place
 */
async function pdf(place) {
  const { url } = await link("object", { ...linked(place), pdf: true });
  const action = h("a", { class: "button", href: url, target: "_blank", rel: "noopener" }, "Open PDF");
  if (!navigator.pdfViewerEnabled)
    return empty({ icon: "file", title: "PDF document", text: "This browser shows no PDF within a page.", action });
  const show = async () => {
    // The first link may have expired while the page was open.
    const src = (await link("object", { ...linked(place), pdf: true })).url + PDF_VIEW;
    const frame = h("iframe", { class: "object-pdf", title: `PDF ${nameOf(place.key)}`, src });
    offer.replaceWith(h("div", { class: "spread" }, h("p", { class: "hint" }, PDF_CAUTION), action), frame);
    action.focus();
  };
  const actions = h("div", { class: "row" }, button("Show PDF", show, { kind: "primary" }), action);
  const offer = empty({ icon: "file", title: "PDF document", text: PDF_CAUTION, action: actions });
  return offer;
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
  const restorer = button("Restore", async () => (await restore(place)) && reload());
  const action = ifAllowed({ action: "s3:RestoreObject", ...place }, restorer);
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
