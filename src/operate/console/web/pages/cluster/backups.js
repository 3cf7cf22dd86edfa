// The age of the last backup, whether the job has written it or an administrator has downloaded it.

import { h } from "../../lib/dom.js";
import { duration, size, time } from "../../lib/format.js";
import { card, facts } from "../../ui/layout.js";
import { sentence } from "./runbooks.js";

/**
 * @param {import("./figures.js").Status} status
 * @param {import("../../lib/dom.js").Child} [actions]
 */
export function backupsCard({ backup }, actions) {
  const title = "Metadata backups";
  if (!backup) return card({ title, text: "Their state is unknown.", actions });
  const { to, taken, age_seconds, bytes, files, downloaded, downloaded_age_seconds } = backup;
  const ages = [age_seconds, downloaded_age_seconds].filter((age) => typeof age === "number");
  const text = ages.length > 0 ? `The last backup is ${duration(Math.min(...ages))} old.` : "Last backup: none known.";
  const details = facts([
    ["Last download", downloaded ? `${time(downloaded)}. Cairn cannot tell whether that file was kept.` : "none known"],
    ["Last automatic backup", taken ? time(taken) : "There is no automatic backup yet."],
    bytes !== null && ["Size", size(bytes)],
    files.length > 0 && ["Copies", String(files.length)],
    to !== null && ["Destination", to],
  ]);
  const hint = to
    ? "A backup has only the metadata, and cannot be read without the cluster key"
    : "Daily backups are off. Set `backup-to` to a folder or to a bucket of a remote";
  return card({ title, text, actions }, details, h("p", { class: "hint" }, sentence(hint)));
}
