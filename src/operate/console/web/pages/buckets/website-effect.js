// Shows the address of a website, or each thing that keeps a visitor from it.

import { isError } from "../../api/http.js";
import { ifAllowed } from "../../api/rights.js";
import { admin, s3 } from "../../api/services.js";
import { session } from "../../api/session.js";
import { s3Endpoint } from "../../lib/addresses.js";
import { h } from "../../lib/dom.js";
import { href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { input } from "../../ui/form.js";
import { badge } from "../../ui/layout.js";
import { view } from "../../ui/view.js";
import { stateLine } from "./editor.js";
import { askEffect } from "./effects.js";
import { makePublic } from "./public-switch.js";

/** @typedef {import("./editor.js").Editor} Editor */
/** @typedef {{index: string, redirectsAll: boolean}} Site */
/**
 * @typedef {object} Visit the server's answer, with the causes that the page has found
 * @property {string} bucket with its namespace
 * @property {number | null} port
 * @property {boolean} is_loopback
 * @property {string[]} hosts
 * @property {string[]} hosts_on_s3_port
 * @property {number} status
 * @property {string | null} code
 * @property {boolean} is_redirect
 * @property {boolean} is_index_public
 * @property {boolean} lacksIndex
 * @property {boolean} needsReferer whether the referer rules refuse a visitor who types the address
 * @property {string[]} refusedPages the site's addresses whose pages cannot load the site's own files
 */

const ADDRESSES_MAX = 5;

/**
 * @param {Editor} editor
 * @param {Site} site
 */
export function websiteEffect(editor, site) {
  const query = { bucket: editor.bucket, key: site.index || null };
  /** @type {(signal: AbortSignal) => Promise<Visit>} */
  const load = async (signal) => {
    const visit = await askEffect("website", query, { signal });
    const isMissing = (/** @type {unknown} */ error) => isError(error, 404);
    const asks = Boolean(site.index) && visit.status !== 200;
    const lacksIndex = asks && (await s3("HEAD", query, { signal }).then(() => false, isMissing));
    const refusal = visit.status === 403 ? (await askEffect("public", query, { signal })).refusal : null;
    // A browser names the site's own page when it fetches a picture or follows a link.
    const urls = site.index && visit.status < 400 ? addressesOf(visit) : [];
    const trials = await Promise.all(urls.map((referer) => askEffect("public", { ...query, referer }, { signal })));
    const isRefused = (/** @type {{outcome: string | null, refusal: string}} */ trial) =>
      trial.outcome === "refused" && (visit.is_index_public || trial.refusal.includes("referer"));
    const refusedPages = urls.filter((_, index) => isRefused(trials[index]));
    return { ...visit, lacksIndex, needsReferer: Boolean(refusal?.includes("referer")), refusedPages };
  };
  return view({
    load,
    render(visit) {
      const missing = [...missingAddress(editor, visit), ...missingPage(editor, site, visit)].filter(Boolean);
      if (missing.length === 0) return served(editor, visit);
      return [
        stateLine(
          [badge("Not served", "warning"), " Visitors do not get the site yet."],
          button("Check again", editor.reload),
        ),
        h(
          "ul",
          { class: "missing" },
          missing.map((line) => h("li", {}, line)),
        ),
      ];
    },
  });
}

/** @param {Visit} visit */
function addressesOf(visit) {
  const scheme = session().s3_has_tls ? "https" : "http";
  const onS3Port = (/** @type {string} */ host) => Object.assign(new URL(s3Endpoint()), { hostname: host }).href;
  const urls =
    visit.port === null
      ? visit.hosts_on_s3_port.map(onS3Port)
      : visit.hosts.map((host) => new URL(`${scheme}://${host}:${visit.port}/`).href);
  return urls.slice(0, ADDRESSES_MAX);
}

/**
 * @param {Editor} editor
 * @param {Visit} visit
 */
function served(editor, visit) {
  const isWhole = visit.refusedPages.length === 0;
  const links = addressesOf(visit).map((url) => [" ", h("a", { href: url, target: "_blank", rel: "noreferrer" }, url)]);
  const words = visit.is_redirect ? " Visitors are redirected from" : " Visitors get the first page at";
  return [
    stateLine(
      [isWhole ? badge("Served", "good") : badge("Partly served", "warning"), words, links],
      domainButton(editor, visit),
    ),
    !isWhole &&
      stateLine([
        h("strong", {}, "The site's own pictures and links are refused."),
        ` The referer rules or the policy must allow requests from ${visit.refusedPages.join(", ")}.`,
        " Behind a proxy, they must allow the address that visitors type instead.",
      ]),
    h(
      "p",
      { class: "hint" },
      "This gateway has answered a visit from your address. Cairn cannot check that the name's DNS record, or a proxy, leads here.",
      visit.is_loopback && " The website port listens only on the server's own machine.",
    ),
  ];
}

/**
 * @param {Editor} editor
 * @param {Visit} visit
 */
function missingAddress(editor, visit) {
  const setting = h("code", {}, 'website-listen = "0.0.0.0:9003"');
  const domain = [" An administrator can add one, or set ", h("code", {}, "website-domain"), " for all buckets."];
  return [
    visit.port === null &&
      visit.hosts_on_s3_port.length === 0 &&
      stateLine([
        h("strong", {}, "The website port is closed."),
        [" This step is outside the console: an administrator adds the setting ", setting],
        " to the server or to each gateway, and restarts it.",
      ]),
    visit.hosts.length === 0 &&
      stateLine([h("strong", {}, "The site has no domain."), domain], domainButton(editor, visit)),
  ];
}

/**
 * @param {Editor} editor
 * @param {Site} site
 * @param {Visit} visit
 */
function missingPage({ bucket, reload }, site, visit) {
  if (site.redirectsAll ? visit.is_redirect : visit.status === 200 && !visit.code) return [];
  if (visit.is_redirect && visit.is_index_public && !visit.lacksIndex) return [];
  if (visit.needsReferer) {
    const mend = " They must allow requests that name no page, such as a typed address.";
    return [stateLine([h("strong", {}, "The referer rules refuse visitors."), mend])];
  }
  if (!site.index && !site.redirectsAll)
    return [stateLine([h("strong", {}, "No index document is set."), " Edit the website."])];
  const open = button("Make public", async () => (await makePublic(bucket, "")) && reload(), {
    label: "Make public: the site",
  });
  const upload = h("a", { class: "button", href: href("objects", { bucket }) }, "Upload it");
  const rights = ["s3:GetBucketPolicy", "s3:PutBucketPolicy"].map((action) => ({ action, bucket }));
  const causes = [
    site.index &&
      !visit.is_index_public &&
      stateLine(
        [h("strong", {}, "The pages are private."), " Everybody must be allowed to read them."],
        ifAllowed(rights, open),
      ),
    (visit.lacksIndex || visit.code === "NoSuchKey") &&
      stateLine(
        [h("strong", {}, "The index document is missing."), ` The bucket has no object “${site.index}”.`],
        ifAllowed({ action: "s3:PutObject", bucket, key: site.index }, upload),
      ),
  ].filter(Boolean);
  const answer = h("strong", {}, `A visitor gets ${visit.status} ${visit.code ?? ""}.`);
  const advice = " Check that the index document exists and has no KMS or customer's key.";
  return causes.length > 0 ? causes : [stateLine([answer, advice])];
}

/**
 * @param {Editor} editor
 * @param {Visit} visit
 */
function domainButton({ reload }, { bucket }) {
  const action = async (/** @type {import("../../ui/form.js").Values} */ { host }) => {
    await admin("domain/add", { host: host.trim(), bucket });
    await reload();
  };
  const hint = "Such as www.example.org. Point its DNS record at the gateways. Do not use the name of the S3 endpoint.";
  const ask = () =>
    formDialog(
      { title: "Add domain", submit: "Add", action },
      input("Host name", { name: "host", required: true, hint }),
    );
  return session().mark === "admin" && button("Add domain", ask, { icon: "plus" });
}
