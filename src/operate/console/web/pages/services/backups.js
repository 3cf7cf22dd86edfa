// Downloads a backup of the metadata, and shows the age of the last ones.

import { asJson } from "../../api/http.js";
import { sendSignedIn } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { manualLink } from "../../ui/about.js";
import { card } from "../../ui/layout.js";
import { notice, toast } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { backupsCard } from "../cluster/backups.js";
import { statusFeed } from "../cluster/figures.js";
import { adminButton, points } from "./parts.js";

export function backupsPage() {
  const render = (/** @type {import("../cluster/figures.js").Status} */ status) => {
    const failures = status.problems.filter(({ kind }) => kind === "backup_failed").map(({ text }) => text);
    return [failures.length > 0 && notice("warning", points(failures)), backupsCard(status)];
  };
  return [downloadCard(), view({ load: () => statusFeed.ask(), render, everySeconds: 3 })];
}

function downloadCard() {
  const text = "The file has all metadata: accounts, keys, buckets, the list of objects, and the smallest objects.";
  const actions = adminButton("Download backup", download, { kind: "primary", icon: "download" });
  return card(
    { title: "Take a backup", text, actions },
    notice(
      "warning",
      h("strong", {}, "The file alone restores nothing"),
      points([
        "It lacks the data of larger objects, which stays on the disks. It does not help against lost disks or deleted objects",
        "It is useless without the file `cluster-key`, with which it is encrypted",
      ]),
    ),
    h("h3", {}, "One step outside the console: copy the cluster key"),
    h(
      "p",
      {},
      "The console never serves this key. On the server, copy the file ",
      h("code", {}, "cluster-key"),
      " from a data directory, or the file that ",
      h("code", {}, "cluster-key-file"),
      " names. Keep the copy apart from the backups, and copy the key again after each rotation.",
    ),
    h(
      "p",
      { class: "row" },
      manualLink("How to restore", "backup.md#Restore a server"),
      "·",
      manualLink("About the cluster key", "cluster-key.md"),
    ),
  );
}

async function download() {
  const { url } = JSON.parse((await sendSignedIn("POST", "api/links/backup", asJson({}))).responseText);
  h("a", { href: url, download: true }).click();
  toast("The download has begun. The backup is whole only if your browser finishes it.");
}
