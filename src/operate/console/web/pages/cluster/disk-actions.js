// Drains, replaces, removes and admits a disk. The server decides whether a step is safe.

import { admin } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { check } from "../../ui/form.js";
import { messageOf, notice, toast } from "../../ui/notice.js";

const ACTIONS = {
  Drain: {
    text: "Its data moves to other disks, and stays readable meanwhile. Afterwards you can remove the disk. Cairn refuses if the other disks are too few or too full.",
    done: "is being drained",
  },
  Replace: {
    text: "First mount an empty disk at this path. That is a step outside the console, on the machine of the disk. Cairn then gives up the old disk, and rebuilds its data. It refuses if the old disk still works, or if data would be lost.",
    done: "is replaced",
  },
  Remove: {
    text: "Cairn gives up the disk, and rebuilds any data of it on the other disks. It refuses if the disk is still in use, or if data would be lost.",
    done: "is removed and can be pulled",
  },
  Admit: { text: "Cairn makes a test write, and then uses the disk again. This ends a drain.", done: "is used again" },
};

/** @typedef {keyof typeof ACTIONS} Verb */

/**
 * Asks, and then acts. Resolves to false if the visitor cancels.
 * @param {Verb} verb
 * @param {{disk: number, node: number, directory: string}} target
 */
export function changeDisk(verb, { disk, node, directory }) {
  const overrides = { unmounted: h("div"), narrower: h("div"), lose: h("div") };
  const action = async (/** @type {import("../../ui/form.js").Values} */ { unmounted, narrower, lose }) => {
    const accepted = { unmounted: unmounted && true, narrower: narrower && true, lose: lose && Number(lose) };
    // The server may check every blob first.
    await admin(`disk/${verb.toLowerCase()}`, { disk, ...accepted }, { silenceSeconds: 300 }).catch((error) => {
      offerOverride(overrides, messageOf(error));
      throw error;
    });
    toast(`Disk ${disk} ${ACTIONS[verb].done}.`);
  };
  const parts = { title: `${verb} disk ${disk}`, submit: verb, action };
  const place = h("p", {}, h("code", { class: "name" }, directory), ` on node ${node}`);
  const content = [place, h("p", {}, ACTIONS[verb].text), Object.values(overrides)];
  const isFinal = verb === "Replace" || verb === "Remove";
  return isFinal ? confirmDialog({ ...parts, name: `disk ${disk}` }, content) : formDialog(parts, content);
}

/**
 * Adds an unchecked box for the flag that a refusal names. So nobody overrides a safeguard before reading its reason.
 * @param {Record<string, HTMLElement>} places
 * @param {string} refusal
 */
function offerOverride(places, refusal) {
  const [, flag, name, value] = refusal.match(/pass (--(unmounted|narrower|lose)(?: (\d+))?)/) ?? [];
  const label = {
    unmounted: "Use the directory although no device is mounted on it",
    narrower: "Change to a geometry with fewer fragments",
    lose: `Lose up to ${count(Number(value), "blob")} for good`,
  }[name];
  if (!label) return;
  const loss =
    name === "lose" ? "This destroys the objects in these blobs. Try to bring the missing disks back first. " : "";
  const box = check(label, { name, value, hint: `${loss}The same as ${flag}.` });
  fill(places[name], loss ? notice("bad", box) : box);
}
