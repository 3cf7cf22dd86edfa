// Remembers the last lists, so that going back finds the same rows at the same place.

import { KEYS_MAX, Scan } from "./scan.js";

/**
 * @typedef {object} Address the query of the page
 * @property {string} bucket
 * @property {string} prefix as in S3: "photos/20" lists the names in "photos/" that begin with "20"
 * @property {string} search
 * @property {string} versions
 * @property {string} from the first key
 * @property {string} after the version of that key after which the list begins
 * @property {string} sort
 * @property {string} view
 */
/** @typedef {{entry: {key: string, versionId?: string}, index: number}} Spot `index` counts if the entry is gone */
/**
 * @typedef {object} Place
 * @property {number} scrollTop
 * @property {Spot & {y: number}} [anchor] the uppermost row, and its pixels from the top of the page
 * @property {Spot & {control: string, mustShow?: boolean}} [focus]
 */
/** @typedef {{address: Address, scan: Scan, place: Place}} Visit */

const VISITS_MAX = 20;

/** @type {Visit[]} The newest is first. */
let visits = [];
/** @type {URLSearchParams | null} The query of the previous page, if that was an object's. */
let leftObject = null;

/** @returns {Visit | undefined} */
export function lastVisit() {
  return visits[0];
}

/**
 * Returns the earlier visit if the visitor comes back, through the history or from an object, and else a new one.
 * @param {Address} asked
 * @returns {Visit}
 */
export function visitOf(asked) {
  const isKnown = history.state === "list";
  const last = lastVisit()?.address;
  // Links to folders name no order or view, so both stay as the visitor has chosen them in this bucket.
  const inherits = !isKnown && last?.bucket === asked.bucket && !asked.sort && !asked.view;
  const address = inherits ? { ...asked, sort: last.sort, view: last.view } : asked;
  const earlier = visits.find((visit) => contentOf(visit.address) === contentOf(address));
  const visit = earlier && (isKnown || leftObject) ? cameBack(earlier, address) : firstVisit(address);
  let entries = 0;
  const others = visits.filter((other) => {
    entries += other === earlier ? 0 : other.scan.entries.length;
    return other !== earlier && entries <= KEYS_MAX;
  });
  visits = [visit, ...others].slice(0, VISITS_MAX);
  return visit;
}

/**
 * @param {Visit} earlier
 * @param {Address} address
 * @returns {Visit}
 */
function cameBack({ scan, place, address: before }, address) {
  if (before.sort !== address.sort) return { address, scan, place: { scrollTop: 0 } };
  // The arrow keys of the preview may have led to another object.
  const entry = { key: leftObject?.get("key") ?? "" };
  const index = entry.key === place.focus?.entry.key ? -1 : scan.indexOf(entry);
  const focus = index < 0 ? place.focus : { entry, index, control: "a", mustShow: true };
  return { address, scan, place: { ...place, focus } };
}

/**
 * @param {Address} address
 * @returns {Visit}
 */
function firstVisit(address) {
  const { bucket, prefix, search, versions, from, after } = address;
  const delimiter = search ? undefined : "/";
  const scan = new Scan({ bucket, prefix, delimiter, withVersions: versions !== "", from, after }, search);
  return { address, scan, place: { scrollTop: 0 } };
}

/** @param {Address} address */
function contentOf(address) {
  return JSON.stringify({ ...address, sort: "", view: "" });
}

// This listener runs before the one of main.js, which shows the page.
addEventListener("hashchange", ({ oldURL }) => {
  const query = oldURL.match(/#\/object\?(.*)/s)?.[1];
  leftObject = query ? new URLSearchParams(query) : null;
});
