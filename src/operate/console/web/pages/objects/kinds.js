// Tells what kind of file an object is, for its icon and its preview.

/** @typedef {"picture" | "table" | "pdf" | "audio" | "video" | "text" | "other"} Kind */

/** @type {{kind: Kind, types: RegExp, names: RegExp}[]} SVG is text: it is a document that can hold scripts. */
const KINDS = [
  { kind: "picture", types: /^image\/(?!svg)/i, names: /\.(avif|bmp|gif|ico|jpe?g|png|webp)$/i },
  { kind: "audio", types: /^audio\//i, names: /\.(aac|flac|m4a|mp3|oga|ogg|opus|wav)$/i },
  { kind: "video", types: /^video\//i, names: /\.(m4v|mkv|mov|mp4|ogv|webm)$/i },
  { kind: "pdf", types: /^application\/pdf\b/i, names: /\.pdf$/i },
  {
    kind: "table",
    types: /^[^;]*\b(csv|tab-separated-values|parquet)\b/i,
    names: /\.([ct]sv(\.(gz|bz2))?|parquet)$/i,
  },
];
const TEXT_TYPES = /^text\/|^[^;]*\b(json|xml|yaml|javascript)\b/i;
const TEXT_NAMES = /\.(conf|css|html?|ini|js|jsonl?|log|md|py|rs|sh|sql|svg|toml|txt|xml|ya?ml)$/i;

/**
 * A telling type wins over the name. Types such as `text/plain` tell little, so `a.csv` stays a table.
 * @param {string} key
 * @param {string} [contentType]
 * @returns {Kind}
 */
export function kindOf(key, contentType = "") {
  const found = KINDS.find(({ types }) => types.test(contentType)) ?? KINDS.find(({ names }) => names.test(key));
  return found?.kind ?? (TEXT_TYPES.test(contentType) || TEXT_NAMES.test(key) ? "text" : "other");
}
