// Makes a user with a policy and a key. That takes four requests, so a second attempt goes on where the first failed.

import { isError, isTransient } from "../../api/http.js";
import { fill, h } from "../../lib/dom.js";
import { formDialog } from "../../ui/dialog.js";
import { check } from "../../ui/form.js";
import { notice, toast } from "../../ui/notice.js";
import { controlOf, nameField } from "./parts.js";
import { showSecret } from "./secret.js";
import { bucketsOf, POLICY_TEMPLATES, templateFields } from "./templates.js";

/** @import {Holder, Identities, KeyPair} from "./identities.js" */
/**
 * @typedef {object} Progress
 * @property {string} [unanswered] a name that was free, and whose creation got no clear answer
 * @property {Holder} [user]
 * @property {string} [policy]
 * @property {boolean} [hasRights]
 * @property {KeyPair} [pair]
 */

const TEMPLATES = { ...POLICY_TEMPLATES, none: { title: "Nothing yet", asks: [], statements: () => [] } };
/** Leaves room for a number within the 128 characters of a policy's name. */
const STEM_CHARACTERS_MAX = 120;

/** @param {Identities} identities */
export async function createUser(identities) {
  /** @type {Progress} */
  const done = {};
  const [name, rights] = [nameField(), templateFields("Access", identities, TEMPLATES)];
  const state = h("div", { role: "status", tabindex: -1 });
  let doubted = "";
  const action = async (/** @type {import("../../ui/form.js").Values} */ values) => {
    const { name: purpose, bucket, text } = await rights.build();
    if (bucket && bucket !== doubted && !done.policy && (await isMissing(identities, bucket))) {
      doubted = bucket;
      throw new Error(
        `This account has no bucket “${bucket}”. Check the name, or choose “Create user” again if the bucket comes later.`,
      );
    }
    done.user ??= await addUser(identities, values.name.trim(), done);
    try {
      done.hasRights = false;
      if (text) {
        done.policy ??= await addPolicy(identities, { stem: `${done.user.name}-${purpose}`, text });
        await identities.setAttached(done.user, done.policy, true);
      }
      done.hasRights = true;
      if (values.key) done.pair = await identities.createKey(done.user.name);
    } catch (error) {
      fill(state, halfway(done)).focus();
      controlOf(name).readOnly = true;
      rights.element.disabled = Boolean(done.policy);
      throw error;
    }
  };
  const key = check("Create an access key", { name: "key", checked: true });
  const isDone = await formDialog(
    { title: "Create user", submit: "Create user", action },
    name,
    rights.element,
    key,
    state,
  );
  if (!isDone || !done.user) return;
  if (done.pair) showSecret(done.pair, { kind: "user", name: done.user.name });
  else toast(`Created ${done.user.name}.`);
}

/**
 * Returns false if the visitor cannot find out.
 * @type {(identities: Identities, bucket: string) => Promise<boolean>}
 */
async function isMissing(identities, bucket) {
  const known = await bucketsOf(identities).catch(() => null);
  return Boolean(known?.isComplete && !known.names.includes(bucket));
}

/**
 * Creates the user. An existing user counts only if an earlier attempt of this dialog has made it.
 * @type {(identities: Identities, name: string, done: Progress) => Promise<Holder>}
 */
async function addUser(identities, name, done) {
  /** @type {Holder} */
  const user = { kind: "user", name };
  const found = await identities.show(user).catch((error) => (isTransient(error) ? Promise.reject(error) : error));
  if (done.unanswered === name && !(found instanceof Error)) return user;
  await identities.create(user).catch((error) => {
    if (isTransient(error) && isError(found, 404)) done.unanswered = name;
    throw error;
  });
  return user;
}

/**
 * Returns the name of a policy with this text. Another policy of the same name stays as it is.
 * @type {(identities: Identities, wanted: {stem: string, text: string}) => Promise<string>}
 */
async function addPolicy(identities, { stem, text }) {
  for (let number = 1; ; number++) {
    const name = stem.slice(0, STEM_CHARACTERS_MAX) + (number > 1 ? `-${number}` : "");
    const policy = identities.policy(name);
    try {
      await policy.create(text);
      return name;
    } catch (error) {
      if (!isError(error, "EntityAlreadyExists")) throw error;
      if ((await policy.read().catch(() => "")) === text) return name;
    }
  }
}

/** @param {Progress} done */
function halfway({ user, policy, hasRights }) {
  const step = policy ? `attaching the policy ${policy}` : "creating the policy";
  return notice(
    "info",
    h("strong", {}, `The user ${user?.name} exists, but ${hasRights ? "creating the key" : step} has failed.`),
    h("p", {}, "Choose “Create user” again to do the rest. If you cancel, the user stays."),
    hasRights && h("p", {}, "If the user's page later shows a key that you never saw, delete that key."),
  );
}
