// Shows the result of a comparison with the source.

import { h } from "../../lib/dom.js";
import { count, size, time } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { table } from "../../ui/table.js";
import { points } from "../services/parts.js";

/**
 * @typedef {{name: string, result: string, detail: string}} Setting
 * @typedef {{keys: number, versions: number, bytes: number}} Copies
 * @typedef {{equal: boolean, accepted?: number, kept?: {count: number} | null, reservations?: {text: string}[],
 *   hidden?: Copies & {fate: string, freed_versions: number}, report?: string, ended?: string, deep?: boolean,
 *   matching?: number, missing?: number, different?: number, extra?: number, conflicts?: number, set_aside?: number,
 *   findings?: {key: string, result: string, detail: string}[], settings?: Setting[]}} Proof
 */

/** @type {Record<string, string>} */
const RESULTS = {
  equal: "is kept",
  "at-finish": "starts at the finish",
  "set-in-cairn": "is set in Cairn",
  "not-copied": "is not copied",
  "not-kept": "cannot be kept as it is",
  different: "is different",
  conflict: "is in conflict",
  unknown: "cannot be read at the source",
};

/** @param {Setting} setting */
export function settingText({ name, result, detail }) {
  return `The setting ${name} ${RESULTS[result] ?? result}${detail && `: ${detail}`}`;
}

/**
 * @param {string} bucket
 * @param {Proof} proof
 */
export function proofDetails(bucket, proof) {
  const { ended, deep, matching = 0, findings = [], settings = [], report = "" } = proof;
  const { missing, different, extra, conflicts, set_aside } = proof;
  const others = Object.entries({ missing, different, extra, "in conflict": conflicts, "set aside": set_aside });
  const counts = others.filter(([, number]) => number).map(([word, number]) => `, ${count(number)} ${word}`);
  const [place, ...folders] = report.split("/").filter(Boolean);
  const link = href("objects", { bucket: place, prefix: folders.map((folder) => `${folder}/`).join("") });
  const summary = `${count(matching, "version")} matching${counts.join("")}${deep ? ", with all bodies read" : ""}. `;
  return [
    h("p", {}, `The comparison of ${time(ended)} found ${summary}`, place && h("a", { href: link }, "Open the report")),
    points(settings.filter(({ result }) => result !== "equal").map(settingText)),
    findings.length > 0 &&
      table(`First findings of ${bucket}`, findings, [
        { title: "Key", cell: ({ key }) => h("span", { class: "name" }, key) },
        { title: "Finding", cell: ({ result, detail }) => [result, detail && `: ${detail}`] },
      ]),
  ];
}

/** @param {Copies} copies */
export function copiesOf({ keys, versions, bytes }) {
  return `${count(versions, "version")} of ${count(keys, "key")}, ${size(bytes)}`;
}
