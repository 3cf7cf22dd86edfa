// A bucket's quota, which belongs to the admin API.

import { admin } from "../../api/services.js";
import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { count, size } from "../../lib/format.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { input, select } from "../../ui/form.js";
import { badge } from "../../ui/layout.js";
import { toast } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { confirmConflict, stateLine } from "./editor.js";

/** @typedef {Record<"bytes" | "objects", {used: number, quota: number | null}>} Quota */

const BOUNDS = /** @type {const} */ (["bytes", "objects"]);
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

/** @type {import("./editor.js").Section} */
export const quota = {
  title: "Quota",
  about: "Refuses writes beyond a limit. Old versions and unfinished uploads count too.",
  isShown: () => Boolean(session().mark),
  content(name) {
    const { mark, namespace } = session();
    // S3 looks for a plain name in the visitor's namespace, and the admin API in the shared one.
    const bucket = namespace && !name.includes(":") ? `${namespace}:${name}` : name;
    /** @type {import("../../ui/view.js").View} */
    const shown = view({
      load: (signal) => admin("quota/show", { bucket }, { signal }),
      render: (/** @type {Quota} */ found) =>
        stateLine(
          [markOf(found), " ", describe(found)],
          mark === "admin" && button("Edit", () => edit(bucket, found, shown), { label: "Edit quota" }),
        ),
    });
    return shown;
  },
};

/** @param {Quota} found */
function markOf({ bytes, objects }) {
  if ([bytes, objects].some((bound) => bound.used >= (bound.quota ?? Infinity))) return badge("Full", "warning");
  return bytes.quota === null && objects.quota === null ? badge("No limit") : badge("On", "good");
}

/** @param {Quota} found */
function describe({ bytes, objects }) {
  const space = size(bytes.used) + (bytes.quota === null ? "" : ` of ${size(bytes.quota)}`);
  const share = objects.quota === null ? "" : `${count(objects.used)} of `;
  return `The bucket uses ${space}, and holds ${share}${count(objects.quota ?? objects.used, "object")}.`;
}

/**
 * @param {string} bucket
 * @param {Quota} before
 * @param {import("../../ui/view.js").View} shown
 */
function edit(bucket, before, shown) {
  const bytes = before.bytes.quota;
  const power = bytes ? UNITS.findLastIndex((_, index) => bytes % 1024 ** index === 0) : UNITS.indexOf("GiB");
  const action = async (/** @type {import("../../ui/form.js").Values} */ values) => {
    const wanted = {
      bytes: values.size ? Math.round(Number(values.size) * 1024 ** UNITS.indexOf(values.unit)) : null,
      objects: values.objects ? Number(values.objects) : null,
    };
    await save(bucket, before, wanted).finally(() => shown.reload());
    toast("Quota: saved.");
  };
  const number = { type: "number", min: 0 };
  return formDialog(
    { title: "Quota", submit: "Save", action },
    h("p", {}, "An empty field means no limit. A limit below the present use deletes nothing, but stops uploads."),
    h(
      "div",
      { class: "fields" },
      input("Size", {
        ...number,
        name: "size",
        step: "any",
        value: bytes === null ? "" : String(bytes / 1024 ** power),
      }),
      select(
        "Unit",
        { name: "unit", value: UNITS[power] },
        UNITS.map((unit) => [unit, unit]),
      ),
    ),
    input("Objects", { ...number, name: "objects", value: String(before.objects.quota ?? "") }),
  );
}

/**
 * @param {string} bucket
 * @param {Quota} before
 * @param {Record<keyof Quota, number | null>} wanted
 */
async function save(bucket, before, wanted) {
  /** @type {Quota} */
  const current = await admin("quota/show", { bucket });
  const ours = BOUNDS.filter((bound) => wanted[bound] !== before[bound].quota);
  const theirs = BOUNDS.filter((bound) => ![before[bound].quota, wanted[bound]].includes(current[bound].quota));
  if (theirs.length > 0)
    await confirmConflict(
      describe(current),
      theirs.some((bound) => ours.includes(bound)),
    );
  for (const bound of ours) {
    await admin(wanted[bound] === null ? "quota/unset" : "quota/set", { bucket, [bound]: wanted[bound] ?? true });
  }
}
