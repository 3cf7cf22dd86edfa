// The rules for web pages on other sites: CORS, and the pages that may link to objects.

import { fill, h } from "../../lib/dom.js";
import { element, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { closeWithPage, showDialog } from "../../ui/dialog.js";
import { form, input } from "../../ui/form.js";
import { badge } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { blankRoot, documentSection, singleForm } from "./editor.js";
import { askEffect, readInOss } from "./effects.js";
import { boxesField, has, linesField, numberField, switchField, texts } from "./fields.js";
import { xmlRules } from "./rules.js";

const ALLOWED = "RefererList/Referer";
const REFUSED = "RefererBlacklist/Referer";

export const cors = documentSection({
  title: "CORS",
  about: "Lets web pages on other sites call the bucket. This console needs no rule.",
  name: "cors",
  blank: blankRoot("CORSConfiguration"),
  removal: "DELETE",
  show: xmlRules({
    noun: "CORS rule",
    none: "The bucket has no CORS rules.",
    columns: ["Origins", "Effect"],
    paths: ["CORSRule"],
    id: "ID",
    create: () => element("CORSRule", element("AllowedMethod", "GET")),
    fields: [
      linesField("Origins", "AllowedOrigin", {
        required: true,
        hint: "One per line, such as https://example.org, or * for all.",
      }),
      boxesField("Methods", "AllowedMethod", { GET: "GET", HEAD: "HEAD", PUT: "PUT", POST: "POST", DELETE: "DELETE" }),
      linesField("Allowed headers", "AllowedHeader", { half: true, hint: "One per line, or * for all." }),
      linesField("Exposed headers", "ExposeHeader", { half: true, hint: "Uploads in parts need ETag." }),
      numberField("Cache time (seconds)", "MaxAgeSeconds"),
    ],
    describe: (rule) => ({
      name: texts(rule, "AllowedOrigin").join(", "),
      words: `May send ${texts(rule, "AllowedMethod").join(", ")}.`,
    }),
  }),
});

/** @param {Element | null} root */
const hasRules = (root) => Boolean(root && (has(root, ALLOWED) || has(root, REFUSED)));

const refererForm = singleForm({
  note:
    "The rules apply to public objects, share links and the website. They do not protect data, because any program " +
    "can claim to come from any page.",
  whenOff: "Every page may then link to the bucket's objects.",
  isOn: hasRules,
  fields: [
    linesField("Allowed pages", ALLOWED, {
      hint: "One per line, such as https://example.org/ or https://*.example.org/. Empty allows all pages.",
    }),
    linesField("Refused pages", REFUSED, { hint: "One per line. End a host with a slash." }),
    switchField("Allow requests that name no page", "AllowEmptyReferer", {
      on: "true",
      off: "false",
      hint: "Such as a typed address, or a link in a mail. Only a list of allowed pages can refuse them.",
    }),
  ],
  describe(root) {
    if (!hasRules(root)) return [badge("Off"), " Every page may link to the objects."];
    const allowed = texts(root, ALLOWED).join(", ");
    const refused = texts(root, REFUSED).join(", ");
    return [
      badge("On", "good"),
      allowed && ` Only these pages may link to the objects: ${allowed}.`,
      refused && ` These pages are refused: ${refused}.`,
      allowed && text(root, "AllowEmptyReferer") !== "true" && " Requests that name no page are refused.",
    ];
  },
});

export const referer = documentSection({
  title: "Referer rules",
  about: "Keeps other sites from linking to the bucket's objects.",
  name: "referer",
  read: readInOss,
  blank: () => element("RefererConfiguration", element("AllowEmptyReferer", "true")),
  removal: "PUT",
  show: (editor) => [
    refererForm(editor),
    hasRules(editor.stored.root) &&
      h(
        "div",
        {},
        button("Try a page", () => tryPage(editor.bucket)),
      ),
  ],
});

/** @param {string} bucket */
function tryPage(bucket) {
  const outcome = h("div", { role: "status" });
  const action = async (/** @type {import("../../ui/form.js").Values} */ { page }) => {
    fill(outcome);
    const { refusal } = await askEffect("public", { bucket, referer: page.trim() || null });
    const passed = "The rules let this request pass. It still needs a public object or a share link.";
    fill(
      outcome,
      refusal?.includes("referer") ? notice("warning", "The rules refuse this request.") : notice("good", passed),
    );
  };
  const hint = "Such as https://example.org/news.html. Empty tries a request that names no page.";
  closeWithPage(
    showDialog(
      { title: "Try a page" },
      form({ submit: "Try", action }, input("Page", { name: "page", hint }), outcome),
    ),
  );
}
