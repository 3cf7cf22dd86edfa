// Removes the policies and groups of a holder before IAM deletes it. A role stays usable meanwhile, so a failure
// halfway must not leave one of its Allows without its Deny.

import { statementsOf } from "../../lib/policy.js";
import { policyText } from "./documents.js";

/** @import {Holder, Identities} from "./identities.js" */

const FENCE = "DenyAllDuringDeletion";
/** The kinds of policies, in the order of their removal. */
const [ALLOWS, MIXED, DENIES] = [0, 1, 2];

/**
 * @param {Required<Identities>} identities
 * @param {Holder} holder
 */
export async function strip(identities, holder) {
  const attached = (await identities.attached(holder)).map((name) => ({
    read: identities.policy(name).read,
    remove: () => identities.setAttached(holder, name, false),
  }));
  const names = await identities.inlineNames(holder);
  const inline = names.filter((name) => name !== FENCE).map((name) => identities.inline(holder, name));
  const policies = await Promise.all(
    [...attached, ...inline].map(async ({ read, remove }) => ({
      remove,
      kind: await read().then(kindOf, () => MIXED),
    })),
  );
  // No order is safe for two policies that may limit each other.
  const needsFence = holder.kind === "role" && policies.filter(({ kind }) => kind === MIXED).length > 1;
  const fence = identities.inline(holder, FENCE);
  if (needsFence) await fence.write(policyText([{ Effect: "Deny", Action: "*", Resource: "*" }]));
  for (const group of holder.kind === "user" ? await identities.memberships(holder) : []) {
    await identities.setMember({ user: holder.name, group }, false);
  }
  for (const { remove } of policies.sort((one, other) => one.kind - other.kind)) await remove();
  if (needsFence || names.includes(FENCE)) await fence.remove();
}

/** @param {string} text */
function kindOf(text) {
  const effects = statementsOf(text).map(({ Effect }) => Effect);
  if (!effects.includes("Deny")) return ALLOWS;
  return effects.includes("Allow") ? MIXED : DENIES;
}
