// The website and the mirror rules. They share one document, and each card keeps the other's part.

import { count } from "../../lib/format.js";
import { all, element, text } from "../../lib/xml.js";
import { badge } from "../../ui/layout.js";
import { readDocument, search } from "./document.js";
import { blankRoot, documentSection, singleForm } from "./editor.js";
import { askEffect, readInOss } from "./effects.js";
import { has, keepEmpty, put, switchField, textField, texts } from "./fields.js";
import { xmlRules } from "./rules.js";
import { tryButton } from "./trial.js";
import { websiteEffect } from "./website-effect.js";

const INDEX = "IndexDocument/Suffix";
const REDIRECT = "RedirectAllRequestsTo/HostName";
const RULES = "RoutingRules/RoutingRule";
const ORIGIN = "Redirect/MirrorURL";
const PREFIX = "Condition/KeyPrefixEquals";
/** The parts of OSS's document that S3's JSON lacks. */
const ONLY_IN_OSS = ["IndexDocument/SupportSubDir", "IndexDocument/Type", "ErrorDocument/HttpStatus"];
const BOOLEAN = { on: "true", off: "false" };

/** @type {(rule: Element) => boolean} */
const isMirror = (rule) => text(rule, "Redirect/RedirectType") === "Mirror";
/** @type {(root: Element | null) => Element[]} */
const mirrorsOf = (root) => all(root, RULES).filter(isMirror);
/** @type {(root: Element) => number} */
const countRedirects = (root) => all(root, RULES).length - mirrorsOf(root).length;
/** @type {(root: Element) => boolean} */
const isSite = (root) =>
  [INDEX, "ErrorDocument/Key", REDIRECT].some((path) => text(root, path)) || countRedirects(root) > 0;

/**
 * Gives each folder its own index document, as S3 does. OSS would show that of the first page.
 * @param {Element} root
 */
function indexEachFolder(root) {
  if (has(root, INDEX) && mirrorsOf(root).length > 0) put(root, "IndexDocument/SupportSubDir", ["true"]);
}

const DOCUMENT_FIELDS = [
  textField("Index document", INDEX, {
    half: true,
    hint: "Usually index.html.",
    write(root, values) {
      const isNew = !has(root, INDEX);
      put(root, values.length > 0 ? INDEX : "IndexDocument", values);
      if (isNew) indexEachFolder(root);
    },
  }),
  textField("Error document", "ErrorDocument/Key", {
    half: true,
    hint: "Optional, such as 404.html.",
    write: (root, values) => put(root, values.length > 0 ? "ErrorDocument/Key" : "ErrorDocument", values),
  }),
];
const REDIRECT_FIELD = textField("Or redirect everything to", REDIRECT, {
  hint: "A host name. Leave both documents empty for this.",
});

/** @type {Omit<Parameters<typeof singleForm>[0], "fields">} */
const FORM = {
  note: "Visitors see only the objects that everybody may read.",
  whenOff: "The site stops answering, and its redirects are deleted. Public objects and mirror rules stay.",
  isOn: isSite,
  whatStays: (root) =>
    mirrorsOf(root).length > 0 ? element(root.localName, element("RoutingRules", mirrorsOf(root))) : "",
  describe(root) {
    if (!isSite(root)) return [badge("Off"), " The bucket is not a website."];
    if (has(root, REDIRECT)) return `Every request is redirected to ${text(root, REDIRECT)}.`;
    const error = text(root, "ErrorDocument/Key");
    return [
      text(root, INDEX) ? `The index document is “${text(root, INDEX)}”.` : "The site has no index document.",
      error && ` Errors show “${error}”.`,
      countRedirects(root) > 0 && ` The site has ${count(countRedirects(root), "routing rule")}.`,
    ];
  },
};

export const website = documentSection({
  title: "Website",
  about: "Serves the bucket's public objects as a static site.",
  name: "website",
  blank: blankRoot("WebsiteConfiguration"),
  removal: "DELETE",
  // A site behaves as in the dialect that has set it, so it is edited in that dialect.
  async read(bucket, name, signal) {
    const { is_oss } = await askEffect("website-dialect", { bucket }, { signal });
    return (is_oss ? readInOss : readDocument)(bucket, name, signal);
  },
  completeJson(root, current) {
    if (!current.isOss) return;
    if (has(root, RULES) || has(root, REDIRECT)) throw new Error("This site is OSS's, so redirects need OSS's XML.");
    const mirrors = mirrorsOf(current.root).map((rule) => rule.cloneNode(true));
    put(root, "RoutingRules", mirrors.length > 0 ? [/** @type {Element[]} */ (mirrors)] : []);
    for (const path of ONLY_IN_OSS) if (has(root, path.split("/")[0])) put(root, path, texts(current.root, path));
    if (!text(current.root, INDEX)) indexEachFolder(root);
  },
  risksOfChange: (before, next) =>
    search(before, "MirrorURL").map(
      (url) => !search(next, "MirrorURL").includes(url) && `This deletes the mirror rule for ${url}.`,
    ),
  show(editor) {
    const { root, isOss } = editor.stored;
    const form = singleForm({ ...FORM, fields: isOss ? DOCUMENT_FIELDS : [...DOCUMENT_FIELDS, REDIRECT_FIELD] });
    const site = root && { index: text(root, INDEX), redirectsAll: has(root, REDIRECT) };
    return [form(editor), site && isSite(root) && websiteEffect(editor, site)];
  },
});

export const mirrors = documentSection({
  title: "Mirror rules",
  about: "Fetches a missing object from another web server when somebody asks for it, and keeps the copy.",
  name: "website",
  read: readInOss,
  blank: blankRoot("WebsiteConfiguration"),
  removal: "DELETE",
  risksOfChange: (before, next) => [
    search(before, "Suffix").length > search(next, "Suffix").length &&
      "This also deletes the website's index document.",
    search(before, "RedirectType").includes("External") &&
      search(before, "MirrorURL").length === 0 &&
      search(next, "MirrorURL").length > 0 &&
      "Beside a mirror rule, the website's redirects apply only to missing or private objects, and come first.",
  ],
  show: xmlRules({
    noun: "mirror rule",
    none: "The bucket has no mirror rules.",
    columns: ["Origin", "Effect"],
    paths: [RULES],
    id: "RuleNumber",
    only: isMirror,
    withoutRules(root) {
      if (!has(root, RULES)) put(root, "RoutingRules", []);
      return isSite(root) ? root : "";
    },
    create: (root) =>
      element(
        "RoutingRule",
        element("RuleNumber", String(Math.max(0, ...texts(root, `${RULES}/RuleNumber`).map(Number)) + 1)),
        element("Condition", element("KeyPrefixEquals"), element("HttpErrorCodeReturnedEquals", "404")),
        element("Redirect", element("RedirectType", "Mirror"), element("MirrorFollowRedirect", "true")),
      ),
    fields: [
      textField("Origin", ORIGIN, {
        required: true,
        hint: "Such as https://old.example.org/files/. The object's whole name is appended.",
        parse: ([url]) => [url.trim().replace(/\/?$/, "/")],
      }),
      textField("Prefix", PREFIX, { hint: "Only for names that begin like this. Empty means all.", parse: keepEmpty }),
      switchField("Follow the origin's redirects", "Redirect/MirrorFollowRedirect", {
        ...BOOLEAN,
        read: (rule) => [text(rule, "Redirect/MirrorFollowRedirect") || "true"],
      }),
      switchField("Check the origin's Content-MD5", "Redirect/MirrorCheckMd5", BOOLEAN),
    ],
    describe: (rule) => ({
      name: text(rule, ORIGIN),
      words: `Supplies missing objects${text(rule, PREFIX) && ` whose names begin with “${text(rule, PREFIX)}”`}.`,
    }),
    effect: ({ bucket }, rule) =>
      tryButton(`mirror rule ${text(rule, ORIGIN)}`, {
        bucket,
        key: text(rule, PREFIX),
        hint: "The name of an object that the bucket lacks. If the origin has it, it is copied into the bucket.",
      }),
  }),
});
