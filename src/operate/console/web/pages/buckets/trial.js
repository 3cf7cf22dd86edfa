// Tries a mirror rule or an image style with a real read of an object.

import { isError } from "../../api/http.js";
import { ifAllowed } from "../../api/rights.js";
import { s3 } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { size } from "../../lib/format.js";
import { button } from "../../ui/button.js";
import { closeWithPage, showDialog } from "../../ui/dialog.js";
import { editable, edited, form, input } from "../../ui/form.js";
import { notice } from "../../ui/notice.js";

/** @type {Record<number, string>} */
const CAUSES = {
  400: "The server cannot do this with that object.",
  404: "No such object was found.",
  424: "The origin has failed, or the setting outbound-allow forbids its address. The server's log has the cause.",
};

/**
 * @param {string} subject such as "style small"
 * @param {{bucket: string, key?: string, hint: string, process?: string}} trial `key` is the beginning of the name
 */
export function tryButton(subject, { bucket, key = "", hint, process }) {
  const open = () => {
    const outcome = h("div", { role: "status" });
    const action = async (/** @type {import("../../ui/form.js").Values} */ values) => {
      fill(outcome);
      try {
        const answer = await s3("HEAD", { bucket, key: edited(values.key), "x-oss-process": process });
        const bytes = size(Number(answer.getResponseHeader("content-length")));
        const type = answer.getResponseHeader("x-cairn-stored-content-type");
        fill(outcome, notice("good", `A reader gets ${bytes} of the type ${type}.`));
      } catch (error) {
        const status = Object.keys(CAUSES)
          .map(Number)
          .find((one) => isError(error, one));
        if (!status) throw error;
        fill(outcome, notice("warning", CAUSES[status]));
      }
    };
    const field = input("Object", { name: "key", required: true, value: editable(key), hint });
    closeWithPage(showDialog({ title: `Try the ${subject}` }, form({ submit: "Try", action }, field, outcome)));
  };
  const made = button("", open, { kind: "quiet", icon: "play", label: `Try ${subject}` });
  return ifAllowed({ action: "s3:GetObject", bucket, prefix: key }, made);
}
