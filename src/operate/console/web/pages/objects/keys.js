// Keys as paths: their order, their folders, and the links to them.

import { href } from "../../lib/route.js";
import { edited } from "../../ui/form.js";

const KEY_BYTES_MAX = 1024;

/**
 * Compares by code points, which is S3's order of UTF-8 bytes. `<` would put "😀" before "～".
 * @param {string} left
 * @param {string} right
 */
export function compareKeys(left, right) {
  let at = 0;
  while (at < left.length && left[at] === right[at]) at++;
  return (left.codePointAt(at) ?? -1) - (right.codePointAt(at) ?? -1);
}

/**
 * Returns a marker after which a listing begins with `key` itself.
 * @param {string} key
 */
export function justBefore(key) {
  return key.replace(/.$/su, (last) => {
    const code = last.codePointAt(0) || 1;
    return String.fromCodePoint(code === 0xe000 ? 0xd7ff : code - 1, 0x10ffff);
  });
}

/**
 * Returns "a/" for both "a/b" and "a/".
 * @param {string} key
 */
export function folderOf(key) {
  return key.slice(0, key.lastIndexOf("/") + 1);
}

/**
 * Returns "a/" for both "a/b" and "a/b/".
 * @param {string} key
 */
export function parentOf(key) {
  return folderOf(key.slice(0, -1));
}

/** @param {string} key */
export function nameOf(key) {
  return key.slice(parentOf(key).length);
}

/**
 * Returns the prefix of a folder whose name the visitor has typed.
 * @param {string} typed
 */
export function typedFolder(typed) {
  return edited(typed).replace(/[^/]$/, "$&/");
}

/**
 * Refuses a new key that S3 would refuse in less helpful words.
 * @param {string} key
 */
export function checkKey(key) {
  if (new Blob([key]).size > KEY_BYTES_MAX) throw new Error("A key holds at most 1,024 bytes, including its folders.");
  let depth = 0;
  for (const part of key.split("/")) {
    depth += part === ".." ? -1 : 1;
    if (depth < 0) throw new Error("A key cannot lead out of its bucket with “..”.");
  }
}

/**
 * Returns the links from a bucket down to a folder.
 * @param {{bucket: string, prefix: string, versions?: string}} folder
 * @returns {import("../../ui/layout.js").Place[]}
 */
export function trailTo(folder) {
  const { bucket, prefix } = folder;
  const name = nameOf(prefix).slice(0, -1);
  const own = { label: prefix ? (name.trim() ? name : `“${name}”`) : bucket, href: href("objects", folder) };
  return prefix ? [...trailTo({ ...folder, prefix: parentOf(prefix) }), own] : [own];
}
