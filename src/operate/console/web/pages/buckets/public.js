// The card that says whether a bucket is public, and has the switch.

import { may } from "../../api/rights.js";
import { objectUrl } from "../../lib/addresses.js";
import { h } from "../../lib/dom.js";
import { statementsOf } from "../../lib/policy.js";
import { button } from "../../ui/button.js";
import { table } from "../../ui/table.js";
import { view } from "../../ui/view.js";
import { readDocument } from "./document.js";
import { stateLine } from "./editor.js";
import { askEffect } from "./effects.js";
import { exposureMark, readExposure, unlessTransient } from "./exposure.js";
import { publicEffect } from "./public-effect.js";
import { publicFolders } from "./public-statement.js";
import { makePrivate, makePublic } from "./public-switch.js";

const EXPOSURES = {
  public: " The policy or the ACL opens this bucket, or a part of it, to everybody.",
  private: " The bucket is closed to the public. This does not cover share links or the ACLs of single objects.",
  unknown: " You may not read all of these settings, so the bucket may be public.",
};

/** @param {string} bucket */
function maySwitch(bucket) {
  return may({ action: "s3:GetBucketPolicy", bucket }, { action: "s3:PutBucketPolicy", bucket });
}

/** @type {import("./editor.js").Section} */
export const publicAccess = {
  title: "Public access",
  about: "The result of the policy, the public access block and the ACL below.",
  isShown: async (bucket) => (await may({ action: "s3:GetBucketPolicyStatus", bucket })) || maySwitch(bucket),
  content(bucket) {
    const change = async (/** @type {Promise<boolean>} */ dialog) => {
      if (!(await dialog)) return;
      await shown.reload();
      shown.dispatchEvent(new Event("reloaded", { bubbles: true }));
    };
    /** @type {import("../../ui/view.js").View} */
    const shown = view({
      async load(signal) {
        const [exposure, stored, mayChange] = await Promise.all([
          readExposure(bucket, signal),
          readDocument(bucket, "policy", signal).catch(unlessTransient),
          maySwitch(bucket),
        ]);
        const folders = publicFolders(stored?.text ?? "");
        const pathStyle = !folders.some(Boolean) || (await askEffect("public", { bucket }, { signal })).path_style;
        // A policy without a statement is deleted, which is a right of its own.
        const mayClose =
          mayChange &&
          (statementsOf(stored?.text ?? "").length > 1 || (await may({ action: "s3:DeleteBucketPolicy", bucket })));
        return { exposure, folders, mayChange, mayClose, pathStyle };
      },
      render({ exposure, folders, mayChange, mayClose, pathStyle }) {
        const buttons = folders.includes("")
          ? mayClose && button("Make private", () => change(makePrivate(bucket, "")), { icon: "lock" })
          : [
              button("Make a folder public", () => change(makePublic(bucket))),
              button("Make public", () => change(makePublic(bucket, "")), { icon: "globe" }),
            ];
        const closer = (/** @type {string} */ folder) =>
          (mayClose || (mayChange && folders.length > 1)) &&
          button("Make private", () => change(makePrivate(bucket, folder)), { label: `Make private: ${folder}` });
        const named = folders.filter(Boolean);
        return [
          stateLine([exposureMark(exposure), EXPOSURES[exposure]], mayChange && buttons),
          named.length > 0 &&
            table("Public folders", named, [
              { title: "Folder", cell: (folder) => h("strong", { class: "name" }, folder) },
              {
                title: "Its addresses begin with",
                cell: (folder) => h("code", {}, objectUrl(bucket, folder, pathStyle)),
              },
              { title: "Actions", kind: "actions", cell: closer },
            ]),
          (exposure === "public" || folders.length > 0) && publicEffect(bucket, folders.toSorted()[0] ?? ""),
        ];
      },
    });
    return shown;
  },
};
