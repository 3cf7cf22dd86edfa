// Makes a bucket or a folder public, and private again.

import { s3 } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { asFolder } from "../../lib/policy.js";
import { closeWithPage, formDialog, showDialog } from "../../ui/dialog.js";
import { check, edited, input } from "../../ui/form.js";
import { notice } from "../../ui/notice.js";
import { readDocument } from "./document.js";
import { save } from "./editor.js";
import { readBlocks, unlessTransient } from "./exposure.js";
import { put } from "./fields.js";
import { policy } from "./policy.js";
import { publicEffect } from "./public-effect.js";
import { publicFolders, withPublicFolders } from "./public-statement.js";

/** @import {Stored} from "./document.js" */

const BLOCKERS = ["BlockPublicPolicy", "RestrictPublicBuckets"];
const WARNING =
  "Everybody who knows or guesses an address can then read the objects without signing in, also those that you add " +
  "later. Their downloads count as your usage.";

/**
 * Offers to make a folder public, or private if the switch has made it public. Resolves to whether it was changed.
 * @param {string} bucket
 * @param {string} folder "" is the whole bucket
 */
export async function publicDialog(bucket, folder) {
  const stored = await readDocument(bucket, "policy");
  const folders = publicFolders(stored.text);
  if (folders.includes(folder)) return makePrivate(bucket, folder);
  const above = folders.find((one) => folder.startsWith(one));
  if (above === undefined) return makePublic(bucket, folder);
  const cause = h("p", {}, `It lies in ${nameOf(bucket, above)}, which is public. Make that private first.`);
  closeWithPage(showDialog({ title: `“${folder}” is public` }, cause, publicEffect(bucket, folder)));
  return false;
}

/**
 * @param {string} bucket
 * @param {string} [folder] if missing, the visitor types it
 */
export async function makePublic(bucket, folder) {
  const [stored, blocks] = await Promise.all([
    readDocument(bucket, "policy"),
    readBlocks(bucket).catch(unlessTransient),
  ]);
  const title = `Make ${folder === undefined ? "a folder" : nameOf(bucket, folder)} public?`;
  if (BLOCKERS.some((name) => blocks?.ofAccount.includes(name))) {
    const cause = "The account's public access block keeps all its buckets private. An administrator can lift it.";
    closeWithPage(showDialog({ title }, notice("warning", cause)));
    return false;
  }
  const isBlocked = BLOCKERS.some((name) => blocks?.isOn(name));
  let chosen = "";
  const action = async (/** @type {import("../../ui/form.js").Values} */ values) => {
    chosen = folder ?? asFolder(edited(values.folder));
    const change = () => setFolders(bucket, stored, (folders) => [...folders, chosen]);
    await (isBlocked ? withoutBlock(bucket, change) : change());
  };
  const isDone = await formDialog(
    { title, submit: "Make public", danger: true, action },
    folder === undefined && input("Folder", { name: "folder", required: true, hint: "Such as press/." }),
    notice("warning", WARNING),
    isBlocked &&
      check("Also lift the bucket's block of public policies", {
        name: "lift",
        required: true,
        hint: "Any other public statement of the policy then applies too. The block of public ACLs stays.",
      }),
  );
  if (isDone) showResult(bucket, chosen, "public");
  return isDone;
}

/**
 * @param {string} bucket
 * @param {string} folder its subfolders become private too
 */
export async function makePrivate(bucket, folder) {
  const stored = await readDocument(bucket, "policy");
  const action = () => setFolders(bucket, stored, (folders) => folders.filter((one) => !one.startsWith(folder)));
  const isDone = await formDialog(
    { title: `Make ${nameOf(bucket, folder)} private?`, submit: "Make private", action },
    h("p", {}, "The switch stops opening it to everybody, also in its folders and on a website."),
    h("p", {}, "Share links keep working. So do public ACLs and other statements of the policy."),
  );
  if (isDone) showResult(bucket, folder, "private");
  return isDone;
}

/** @type {(bucket: string, folder: string) => string} */
const nameOf = (bucket, folder) => (folder ? `the folder “${folder}”` : `the bucket “${bucket}”`);

/** @type {(bucket: string, folder: string, intent: "public" | "private") => void} */
function showResult(bucket, folder, intent) {
  closeWithPage(showDialog({ title: "What strangers get" }, publicEffect(bucket, folder, intent)));
}

/** @type {(bucket: string, stored: Stored, change: (folders: string[]) => string[]) => Promise<void>} */
export function setFolders(bucket, stored, change) {
  // The dialog has already warned.
  const setting = { ...policy, title: "Public access", risksOfChange: undefined };
  const editor = { bucket, setting, stored, reload: async () => {}, mayChange: true, mayRemove: true };
  return save(editor, (current) => withPublicFolders(bucket, current, change(publicFolders(current.text))));
}

/**
 * Lifts the bucket's block of public policies, and puts it back if `change` fails.
 * @param {string} bucket
 * @param {() => Promise<void>} change
 */
async function withoutBlock(bucket, change) {
  const { root } = await readDocument(bucket, "publicAccessBlock");
  if (!root) return change();
  const write = (/** @type {Element} */ document) => s3("PUT", { bucket, publicAccessBlock: "" }, { document });
  const lifted = /** @type {Element} */ (root.cloneNode(true));
  for (const name of BLOCKERS) put(lifted, name, ["false"]);
  await write(lifted);
  try {
    await change();
  } catch (error) {
    await write(root).catch(() => {
      throw new Error("The policy was not saved, and the public access block is still lifted. Check both cards.");
    });
    throw error;
  }
}
