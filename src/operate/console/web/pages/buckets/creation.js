// Creates a bucket.

import { forgetRights } from "../../api/rights.js";
import { s3, s3Xml } from "../../api/services.js";
import { LOCK_IS_FINAL, NAME_PATTERN, NAME_RULE } from "../../lib/bucket.js";
import { go } from "../../lib/route.js";
import { element, text } from "../../lib/xml.js";
import { formDialog, showDialog } from "../../ui/dialog.js";
import { check, input } from "../../ui/form.js";
import { problem, toast } from "../../ui/notice.js";
import { unlessTransient } from "./exposure.js";

export async function createBucket() {
  let bucket = "";
  /** @type {unknown} */
  let versioningError;
  const action = async (/** @type {import("../../ui/form.js").Values} */ { name, versioning, lock }) => {
    bucket = name.trim();
    if (!NAME_PATTERN.test(bucket)) throw new Error(`A name needs ${NAME_RULE}.`);
    // In us-east-1, creating one's own bucket again succeeds, and resets its ACL.
    if (await exists(bucket)) throw new Error(`The bucket “${bucket}” exists already. Choose another name.`);
    await s3("PUT", { bucket }, { headers: { "x-amz-bucket-object-lock-enabled": lock && "true" } });
    if (!versioning || lock) return;
    const document = element("VersioningConfiguration", element("Status", "Enabled"));
    await s3("PUT", { bucket, versioning: "" }, { document }).catch((error) => {
      versioningError = error;
    });
  };
  const isCreated = await formDialog(
    { title: "Create bucket", submit: "Create bucket", action },
    input("Name", { name: "name", required: true, hint: `${NAME_RULE}.` }),
    check("Versioning", { name: "versioning", hint: "Keeps the old version when an object is replaced or deleted." }),
    check("Object lock", {
      name: "lock",
      hint: `Lets you protect versions from deletion, and turns versioning on. ${LOCK_IS_FINAL}`,
    }),
  );
  if (!isCreated) return;
  forgetRights();
  go("objects", { bucket });
  if (versioningError) showDialog({ title: "The bucket was created without versioning" }, problem(versioningError));
  else toast(`The bucket “${bucket}” was created.`);
}

/**
 * Asks in two ways, because a user may have only one of the two rights.
 * @param {string} bucket
 */
async function exists(bucket) {
  const listed = await s3Xml("GET", { prefix: bucket, "max-buckets": 1 }).catch(unlessTransient);
  if (listed) return text(listed, "Buckets/Bucket/Name") === bucket;
  return Boolean(await s3("HEAD", { bucket }).catch(unlessTransient));
}
