// Adds an RSA public key for OCI's API, and shows the lines for ~/.oci/config.

import { h } from "../../lib/dom.js";
import { button, copyButton } from "../../ui/button.js";
import { formDialog, showDialog } from "../../ui/dialog.js";
import { textArea } from "../../ui/form.js";
import { source } from "../../ui/layout.js";
import { termFields, termsOf, warningFor } from "./create-key.js";
import { muted } from "./parts.js";

const HOW =
  "PEM of an RSA key with 2048 to 4096 bits. To make one: openssl genrsa -out oci.pem 2048, " +
  "and then openssl rsa -in oci.pem -pubout";
const PRIVATE = "This is a private key, so it was not sent. Keep it secret, and paste its public key.";

/**
 * @param {import("./identities.js").Identities} identities
 * @param {import("./create-key.js").Owner} owner
 */
export async function addPublicKey(identities, owner) {
  const user = owner.kind === "user" ? owner.name : undefined;
  let config = "";
  const action = async (/** @type {import("../../ui/form.js").Values} */ values) => {
    if (values.pem.includes("PRIVATE KEY")) throw new Error(PRIVATE);
    config = await identities.addPublicKey(user, values.pem, termsOf(values));
  };
  await formDialog(
    { title: `Add a public key to ${owner.kind} ${owner.name}`, submit: "Add public key", action, wide: true },
    warningFor({ ...owner, administrator: false }),
    muted("Clients of OCI's API sign with the private half of this key. It works with no other API."),
    textArea("Public key", { name: "pem", rows: 9, required: true, hint: HOW }),
    termFields(),
  );
  if (config) showOciConfig(config);
}

/** @param {string} config */
export function showOciConfig(config) {
  const label = "OCI settings";
  const dialog = showDialog(
    { title: "Settings for OCI's clients", wide: true },
    h("p", {}, "Add this to ", h("code", {}, "~/.oci/config"), ", and set ", h("code", {}, "key_file"), "."),
    source(label, config),
    h(
      "div",
      { class: "row" },
      button("Done", () => dialog.close(), { kind: "primary" }),
      copyButton(label, config),
    ),
  );
}
