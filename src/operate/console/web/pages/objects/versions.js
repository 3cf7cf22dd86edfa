// The versions and delete markers of one key.

import { ifAllowed, may } from "../../api/rights.js";
import { h } from "../../lib/dom.js";
import { exactTime, size } from "../../lib/format.js";
import { go, href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { badge, card } from "../../ui/layout.js";
import { toast } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { view } from "../../ui/view.js";
import { deleteOne } from "./delete.js";
import { download } from "./download.js";
import { readPage } from "./listing.js";
import { removeEntry } from "./removal.js";
import { makeCurrent } from "./transfer-dialogs.js";

/** @typedef {import("./listing.js").Entry} Entry */
/** @typedef {import("./stored.js").Place} Place */

/** @param {Entry} entry */
export function versionBadge({ kind, isOld }) {
  if (kind === "marker") return isOld ? badge("Delete marker") : badge("Deleted", "warning", "trash");
  return isOld ? badge("Old") : badge("Current", "good");
}

/** @param {Place} place */
export function versionsCard(place) {
  const { bucket, key } = place;
  /** @type {import("../../ui/view.js").View} */
  const shown = view({
    load: (signal) =>
      Promise.all([
        readPage({ bucket, prefix: key, delimiter: "/", withVersions: true }, {}, signal),
        may({ action: "s3:GetObjectVersion", bucket, key }),
      ]),
    render: ([{ entries, next }, mayRead]) => {
      const versions = entries.filter((entry) => entry.key === key);
      if (versions.length === 0) return h("p", { class: "muted" }, "This key has no versions.");
      const all = h("a", { href: href("objects", { bucket, prefix: key, versions: 1 }) }, "List all versions");
      return [
        table("Versions", versions, [
          {
            title: "Modified",
            kind: "short",
            cell: (one) => h("span", { class: "row" }, exactTime(one.modified), versionBadge(one)),
          },
          { title: "Version", cell: (one) => versionLink(place, one, mayRead) },
          { title: "Size", kind: "number", cell: (one) => one.kind === "object" && size(one.size) },
          { title: "Actions", kind: "actions", cell: (one) => actions(place, one, () => shown.reload()) },
        ]),
        next && versions.length === entries.length && h("p", {}, "These are the newest versions. ", all),
      ];
    },
    denied: () => h("p", { class: "muted" }, "You may not list versions."),
  });
  return ifAllowed({ action: "s3:ListBucketVersions", bucket, prefix: key }, card({ title: "Versions" }, shown));
}

/**
 * @param {Place} shown
 * @param {Entry} entry
 * @param {boolean} mayRead whether the visitor may read old versions
 */
function versionLink({ bucket, key }, { kind, versionId, isOld }, mayRead) {
  const id = h("code", {}, versionId);
  return kind === "marker" || (isOld && !mayRead)
    ? id
    : h("a", { href: href("object", { bucket, key, version: isOld ? versionId : "" }) }, id);
}

/**
 * @param {Place} shown
 * @param {Entry} entry
 * @param {() => unknown} reload loads the list of versions again
 */
function actions(shown, entry, reload) {
  const { kind, key, versionId, isOld, etag } = entry;
  const place = { ...shown, versionId };
  const showCurrent = () => go("object", { bucket: shown.bucket, key });
  const remove = async () => {
    if (await deleteOne(shown.bucket, entry)) isOld && versionId !== shown.versionId ? reload() : showCurrent();
  };
  const undelete = async () => {
    await removeEntry(shown.bucket, entry);
    toast("Removed the delete marker");
    showCurrent();
  };
  const needs = (/** @type {string[]} */ ...names) => names.map((action) => ({ action, bucket: shown.bucket, key }));
  const deletion = needs("s3:DeleteObjectVersion");
  if (kind === "marker" && !isOld) return ifAllowed(deletion, button("Undo deletion", undelete, { kind: "quiet" }));
  return [
    kind === "object" && [
      isOld &&
        ifAllowed(
          needs("s3:GetObjectVersion", "s3:PutObject"),
          button("Make current", () => makeCurrent(place, etag), { kind: "quiet" }),
        ),
      ifAllowed(
        needs("s3:GetObjectVersion"),
        button("", () => download(place), { kind: "quiet", icon: "download", label: `Download version ${versionId}` }),
      ),
    ],
    ifAllowed(deletion, button("", remove, { kind: "quiet", icon: "trash", label: `Delete version ${versionId}` })),
  ];
}
