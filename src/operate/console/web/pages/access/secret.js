// Shows a new secret once, with settings for clients. The secret lives only in this dialog.

import { session } from "../../api/session.js";
import { ENDPOINT_IS_A_GUESS, s3Endpoint } from "../../lib/addresses.js";
import { h } from "../../lib/dom.js";
import { time } from "../../lib/format.js";
import { button, copyButton } from "../../ui/button.js";
import { showDialog } from "../../ui/dialog.js";
import { input } from "../../ui/form.js";
import { source } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { controlOf, muted } from "./parts.js";

/** @import {KeyPair} from "./identities.js" */

/**
 * @param {KeyPair} pair
 * @param {{kind: "user" | "account", name: string}} owner
 */
export function showSecret(pair, owner) {
  const { public_url, region } = session();
  const endpoint = s3Endpoint();
  const aws = [
    "[profile cairn]",
    `endpoint_url = ${endpoint}`,
    `region = ${region}`,
    `aws_access_key_id = ${pair.access_key}`,
    `aws_secret_access_key = ${pair.secret_key}`,
  ];
  const rclone = [
    "[cairn]",
    "type = s3",
    "provider = Other",
    `endpoint = ${endpoint}`,
    `region = ${region}`,
    `access_key_id = ${pair.access_key}`,
    `secret_access_key = ${pair.secret_key}`,
    // Before an upload rclone tries to create the bucket, which few users may do.
    ...(owner.kind === "user" ? ["no_check_bucket = true"] : []),
  ];
  const dialog = showDialog(
    { title: `New key of ${owner.kind} ${owner.name}`, wide: true },
    notice("warning", h("strong", {}, "Copy the secret key now."), " Cairn never shows it again."),
    h(
      "p",
      {},
      pair.name ? ["The key ", h("strong", { class: "name" }, pair.name)] : "The key",
      pair.expires ? ` works until ${time(pair.expires)}.` : " does not expire.",
    ),
    keyField({ label: "Access key", value: pair.access_key }),
    keyField({ label: "Secret key", value: pair.secret_key, autofocus: true }),
    settings("AWS CLI", aws, { file: "~/.aws/config", command: "aws --profile cairn s3 ls s3://BUCKET" }),
    settings("rclone", rclone, { file: "~/.config/rclone/rclone.conf", command: "rclone ls cairn:BUCKET" }),
    muted(!public_url && `${ENDPOINT_IS_A_GUESS} `, "The AWS CLI reads endpoint_url since its versions 1.29 and 2.13."),
    h(
      "div",
      {},
      button("Done", () => dialog.close(), { kind: "primary" }),
    ),
  );
}

/** @param {{label: string, value: string, autofocus?: boolean}} parts */
function keyField({ label, value, autofocus = false }) {
  const field = input(label, { name: "", value, readonly: true, autofocus });
  controlOf(field).onfocus = () => controlOf(field).select();
  return h("div", { class: "access-secret" }, field, copyButton(label.toLowerCase(), value));
}

/** @type {(client: string, lines: string[], use: {file: string, command: string}) => HTMLElement} */
function settings(client, lines, { file, command }) {
  const [label, text] = [`${client} settings`, `${lines.join("\n")}\n`];
  return h(
    "div",
    { class: "field" },
    h("div", { class: "spread access-client" }, h("h3", {}, client), copyButton(label, text)),
    source(label, text),
    h("p", { class: "hint" }, "Add this to ", h("code", {}, file), ", and try ", h("code", {}, command)),
  );
}
