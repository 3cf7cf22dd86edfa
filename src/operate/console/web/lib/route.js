// The URL of a view: `#/PAGE?NAME=VALUE`. The fragment works below any path of a proxy, and browsers leave `..` in it
// alone.

/** @typedef {Record<string, string | number | null | undefined>} Query */

/**
 * Encodes a query. `null` and `undefined` leave a parameter out.
 * @param {Query} query
 */
export function encodeQuery(query) {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === null || value === undefined ? [] : `${encodeURIComponent(name)}=${encodeURIComponent(value)}`,
  );
  return pairs.join("&");
}

/**
 * @param {string} page
 * @param {Query} [query] an empty text leaves a parameter out too
 */
export function href(page, query = {}) {
  const text = encodeQuery(Object.fromEntries(Object.entries(query).filter(([, value]) => value !== "")));
  return `#/${page}${text && `?${text.replaceAll("%2F", "/")}`}`;
}

/**
 * Opens a view, or loads it again if it is open.
 * @param {string} page
 * @param {Query} [query]
 */
export function go(page, query) {
  const before = location.hash;
  location.hash = href(page, query);
  if (location.hash === before) dispatchEvent(new HashChangeEvent("hashchange"));
}

export function currentRoute() {
  const [, page = "", query = ""] = location.hash.match(/^#\/([^?]*)\??(.*)$/s) ?? [];
  return { page, query: new URLSearchParams(query) };
}
