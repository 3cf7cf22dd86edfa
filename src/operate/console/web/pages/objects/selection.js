// What the actions on a selection share: its parts, their names at the new place, and the walk over its objects.

import { isError } from "../../api/http.js";
import { h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { messageOf } from "../../ui/notice.js";
import { folderOf } from "./keys.js";

/** @typedef {import("./listing.js").Entry} Entry */

const NAMED_ENTRIES_MAX = 5;

export class Selection {
  /** @type {Set<string>} */
  #folderKeys;
  /** @type {Set<string>} */
  #currentKeys;

  /**
   * @param {{bucket: string, prefix: string}} place every entry lies in this folder, or below it
   * @param {Entry[]} entries
   */
  constructor({ bucket, prefix }, entries) {
    this.bucket = bucket;
    this.prefix = prefix;
    const folders = entries.filter(({ kind }) => kind === "folder");
    const objects = entries.filter(({ kind }) => kind === "object");
    this.#folderKeys = new Set(folders.map(({ key }) => key));
    // A search can find a folder and also its content, which must not be handled twice.
    this.folders = folders.filter(({ key }) => !this.isInFolder(key.slice(0, -1)));
    this.current = objects.filter(({ key, isOld }) => !isOld && !this.isInFolder(key));
    this.old = objects.filter(({ isOld }) => isOld);
    this.entries = [...this.folders, ...this.current, ...this.old];
    this.markers = entries.length - folders.length - objects.length;
    this.#currentKeys = new Set(this.current.map(({ key }) => key));
    if (this.entries.length === 0) throw new Error("A delete marker has no content. Select an object or a version.");
  }

  /** @param {string} key */
  isInFolder(key) {
    for (let end = key.indexOf("/"); end >= 0; end = key.indexOf("/", end + 1)) {
      if (this.#folderKeys.has(key.slice(0, end + 1))) return true;
    }
    return false;
  }

  /**
   * Returns whether the current object under a key is selected, by itself or with its folder.
   * @param {string} key
   */
  covers(key) {
    return this.#currentKeys.has(key) || this.isInFolder(key);
  }

  /**
   * Returns the path of an entry at a new place. It keeps its subfolders, and an old version gets its id, as in
   * "a/plan (version 17).txt". So two entries with one name stay apart.
   * @param {Entry} entry
   */
  pathOf({ key, isOld, versionId }) {
    const path = key.slice(this.prefix.length);
    if (!isOld) return path;
    const dot = path.lastIndexOf(".");
    const end = dot > folderOf(path).length ? dot : path.length;
    return `${path.slice(0, end)} (version ${versionId})${path.slice(end)}`;
  }

  /**
   * Works on the current objects, then on those in the folders, and last on the old versions.
   * @param {import("./batch.js").Batch} batch
   * @param {(entry: Entry) => Promise<unknown>} work gets an ETag only if the visitor has seen this very object
   */
  async each(batch, work) {
    await batch.each(this.current, (entry) => work({ ...entry, versionId: undefined }));
    for (const { key } of this.folders) {
      try {
        for await (const page of batch.pages({ bucket: this.bucket, prefix: key, withVersions: false })) {
          await batch.each(page, (entry) => work({ ...entry, etag: undefined }));
        }
      } catch (error) {
        if (!isError(error, 403) || this.entries.length === 1) throw error;
        batch.noteRefusal({ key, reason: messageOf(error) });
      }
    }
    await batch.each(this.old, work);
  }

  /** Names the first entries, and says what is left out. */
  describe() {
    const markers = `${count(this.markers, "selected delete marker is", "selected delete markers are")} left out.`;
    return [entryList(this.entries), this.markers > 0 && h("p", { class: "hint" }, markers)];
  }
}

/**
 * Names the first entries. Folders come first, because each can hold any number of objects.
 * @param {Entry[]} entries
 */
export function entryList(entries) {
  const folders = entries.filter(({ kind }) => kind === "folder");
  const ordered = [...folders, ...entries.filter(({ kind }) => kind !== "folder")];
  const named = ordered.slice(0, NAMED_ENTRIES_MAX).map(({ key, kind, isOld }) => {
    const remark = kind === "folder" ? " and everything in it" : isOld && ", an old version";
    return h("li", {}, h("strong", { class: "name" }, key), remark);
  });
  const unnamed = entries.length - named.length;
  const among = folders.length > named.length && `, including ${wholeFolders(folders.length - named.length)}`;
  return h("ul", {}, named, unnamed > 0 && h("li", {}, `${count(unnamed)} more`, among));
}

/** @param {number} folders */
export function wholeFolders(folders) {
  return count(folders, "folder and everything in it", "folders and everything in them");
}
