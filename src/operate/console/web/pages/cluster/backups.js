// The age of the last automatic backup.

import { h } from "../../lib/dom.js";
import { duration, size, time } from "../../lib/format.js";
import { card, facts } from "../../ui/layout.js";
import { sentence } from "./runbooks.js";

/** @param {import("./figures.js").Status} status */
export function backupsCard({ backup }) {
  const title = "Metadata backups";
  if (!backup) return card({ title, text: "Their state is unknown." });
  const { to, taken, age_seconds, bytes, files } = backup;
  const text = taken ? `The last backup is ${duration(age_seconds)} old.` : "There is no automatic backup yet.";
  const details = facts([
    taken !== null && ["Taken", time(taken)],
    bytes !== null && ["Size", size(bytes)],
    files.length > 0 && ["Copies", String(files.length)],
    to !== null && ["Destination", to],
  ]);
  const hint = to
    ? "A backup has only the metadata, and cannot be read without the cluster key"
    : "Daily backups are off. Set `backup-to` to a folder or to a bucket of a remote";
  return card({ title, text }, details, h("p", { class: "hint" }, sentence(hint)));
}
