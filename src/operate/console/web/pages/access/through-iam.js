// The identities of the visitor's own account through IAM. Each call needs only the right for its own action.

import { isError } from "../../api/http.js";
import { iam } from "../../api/services.js";
import { sendSignedIn, session } from "../../api/session.js";
import { all, text } from "../../lib/xml.js";
import { BUILT_IN, policyText, shortName } from "./documents.js";
import { strip } from "./strip.js";

/** @import {Query} from "../../lib/route.js" */
/** @import {Holder, Identities, Kind, Reach} from "./identities.js" */

export const WORDS = { user: "User", group: "Group", role: "Role" };
/** The name under which AWS's console stores the same policy. */
const REVOCATION = "AWSRevokeOlderSessions";
/** Asks for the names, expiries and rights that AWS's calls on keys lack. */
const EXTENDED = { Extended: "true" };
const NOTES = {
  explain:
    "Considers only saved policies, groups and the boundary. Ignores a bucket's policy, ACLs, trust and session " +
    "policies, and disabled keys, so a real request may end differently.",
  endSessions: `The inline policy ${REVOCATION} will deny everything to its present sessions. Keep it for 7 days.`,
};

/** @returns {Required<Identities>} */
export function throughIam() {
  return {
    account: "",
    mayChange: true,
    notes: NOTES,
    accountId: async () => session().account_id,
    list: async (kind) => (await members(`List${WORDS[kind]}s`)).map(detailsOf),
    show,
    create: (holder, trust) => iam(...about(holder, "Create*", { AssumeRolePolicyDocument: trust })),
    remove: (holder) => iam(...about(holder, "Delete*")),
    strip: (holder) => strip(throughIam(), holder),
    memberships,
    setMember,
    attached,
    setAttached,
    inlineNames,
    inline,
    trust: (RoleName) => ({
      read: async () => decodeURIComponent(text(await iam("GetRole", { RoleName }), "Role/AssumeRolePolicyDocument")),
      write: (PolicyDocument) => iam("UpdateAssumeRolePolicy", { RoleName, PolicyDocument }),
    }),
    setLongestSession: (RoleName, MaxSessionDuration) => iam("UpdateRole", { RoleName, MaxSessionDuration }),
    endSessions,
    keys,
    createKey,
    addPublicKey,
    async ociConfig({ access_key }, { user }) {
      const entries = await members("ListAccessKeys", { ...EXTENDED, UserName: user });
      const entry = entries.find((one) => text(one, "AccessKeyId") === access_key);
      return entry && text(entry, "OciConfig");
    },
    setKeyState: ({ access_key: AccessKeyId }, isActive, UserName) =>
      iam("UpdateAccessKey", { ...EXTENDED, UserName, AccessKeyId, Status: isActive ? "Active" : "Inactive" }),
    removeKey: (key, UserName) => iam("DeleteAccessKey", { ...EXTENDED, UserName, AccessKeyId: key.access_key }),
    policies,
    policy,
    async holdersOf(name) {
      const asked = { PolicyArn: arnOf(name), PolicyUsageFilter: "PermissionsPolicy" };
      return (await members("ListEntitiesForPolicy", asked)).map(holderOf);
    },
    explain,
  };
}

/** @type {Identities["show"]} */
async function show(holder) {
  return detailsOf(all(await iam(...about(holder, "Get*")), WORDS[holder.kind])[0]);
}

/** @type {Identities["keys"]} */
async function keys(UserName) {
  const pages = await pagesOf("ListAccessKeys", { ...EXTENDED, UserName });
  const reach = (/** @type {string} */ name) => /** @type {Reach} */ (text(pages[0], `Rights/${name}`));
  return {
    keys: pages.flatMap((page) => all(page, "AccessKeyMetadata/member")).map(keyOf),
    rights: { create: reach("Create"), update: reach("Update"), delete: reach("Delete"), lastUse: reach("LastUsed") },
  };
}

/** @param {Element} entry */
function keyOf(entry) {
  return {
    access_key: text(entry, "AccessKeyId"),
    state: text(entry, "Status") === "Active" ? "active" : "disabled",
    created: text(entry, "CreateDate"),
    name: text(entry, "Name"),
    service_account: text(entry, "ServiceAccount") === "true",
    fingerprint: text(entry, "Fingerprint"),
    expires: text(entry, "Expiration"),
    expired: text(entry, "Expired") === "true",
    last_used: text(entry, "LastUsedDate"),
    never_used: text(entry, "NeverUsed") === "true",
  };
}

/** @type {Identities["createKey"]} */
async function createKey(UserName, { name, expires } = {}) {
  const asked = { ...EXTENDED, UserName, Name: name, Expiration: expires ?? session().key_expires };
  const [entry] = all(await iam("CreateAccessKey", asked), "AccessKey");
  return { ...keyOf(entry), secret_key: text(entry, "SecretAccessKey") };
}

/** @type {Identities["addPublicKey"]} */
async function addPublicKey(UserName, PublicKey, { name, expires }) {
  const asked = { ...EXTENDED, UserName, PublicKey, Name: name, Expiration: expires ?? session().key_expires };
  const [entry] = all(await iam("CreateAccessKey", asked), "AccessKey");
  // Behind a load balancer, a gateway of an earlier release ignores the public key, and makes a key pair.
  if (!keyOf(entry).fingerprint) {
    await iam("DeleteAccessKey", { UserName, AccessKeyId: keyOf(entry).access_key });
    throw new Error("A public key needs a finished upgrade of the cluster.");
  }
  return text(entry, "OciConfig");
}

/** @type {Identities["memberships"]} */
async function memberships(holder) {
  const found = await members(...about(holder, holder.kind === "user" ? "ListGroupsForUser" : "GetGroup"));
  return found.map((one) => holderOf(one).name);
}

/** @type {Identities["setMember"]} */
function setMember({ user, group }, isMember) {
  return iam(isMember ? "AddUserToGroup" : "RemoveUserFromGroup", { UserName: user, GroupName: group });
}

/** @type {Identities["attached"]} */
async function attached(holder) {
  return (await members(...about(holder, "ListAttached*Policies"))).map((one) => policyAt(text(one, "PolicyArn")));
}

/** @type {Identities["setAttached"]} */
function setAttached(holder, name, isAttached) {
  return iam(...about(holder, isAttached ? "Attach*Policy" : "Detach*Policy", { PolicyArn: arnOf(name) }));
}

/** @type {Identities["inlineNames"]} */
async function inlineNames(holder) {
  return (await members(...about(holder, "List*Policies"))).map((one) => one.textContent ?? "");
}

/** @type {Required<Identities>["inline"]} */
function inline(holder, PolicyName) {
  const call = (/** @type {string} */ action, more = {}) => iam(...about(holder, action, { PolicyName, ...more }));
  return {
    read: async () => decodeURIComponent(text(await call("Get*Policy"), "PolicyDocument")),
    write: (PolicyDocument) => call("Put*Policy", { PolicyDocument }),
    remove: () => call("Delete*Policy"),
  };
}

/** @param {string} name */
async function endSessions(name) {
  // The browser's clock may be wrong. The server's `Date` is rounded down, and may be a second old.
  const date = (await sendSignedIn("GET", "api/session")).getResponseHeader("date");
  const end = new Date((date ? Date.parse(date) : Date.now()) + 2000);
  const Condition = { DateLessThan: { "aws:TokenIssueTime": end.toISOString() } };
  const denial = policyText([{ Effect: "Deny", Action: "*", Resource: "*", Condition }]);
  await inline({ kind: "role", name }, REVOCATION).write(denial);
}

async function policies() {
  const found = await members("ListPolicies", { Scope: "Local" });
  return found.map((one) => ({ name: policyAt(text(one, "Arn")), created: text(one, "CreateDate") }));
}

/** @type {Identities["policy"]} */
function policy(name) {
  const PolicyArn = arnOf(name);
  const describe = async () => all(await iam("GetPolicy", { PolicyArn }), "Policy")[0];
  const dropOldest = async (/** @type {number} */ count) => {
    const versions = await members("ListPolicyVersions", { PolicyArn });
    for (const old of versions.filter((one) => text(one, "IsDefaultVersion") === "false").slice(-count)) {
      await iam("DeletePolicyVersion", { PolicyArn, VersionId: text(old, "VersionId") });
    }
  };
  /** @type {(error: unknown) => boolean} */
  const isAboutVersions = (error) => isError(error, 409) && String(error).includes(" versions: ");
  return {
    note: "Saving makes a new version. IAM keeps five, so the oldest may be deleted.",
    async read() {
      const version = await iam("GetPolicyVersion", {
        PolicyArn,
        VersionId: text(await describe(), "DefaultVersionId"),
      });
      return decodeURIComponent(text(version, "PolicyVersion/Document"));
    },
    create: (PolicyDocument) => iam("CreatePolicy", { PolicyName: name, PolicyDocument }),
    write(PolicyDocument) {
      const add = () => iam("CreatePolicyVersion", { PolicyArn, PolicyDocument, SetAsDefault: "true" });
      return add().catch((error) => (isAboutVersions(error) ? dropOldest(1).then(add) : Promise.reject(error)));
    },
    remove: () =>
      iam("DeletePolicy", { PolicyArn }).catch(async (error) => {
        if (!isAboutVersions(error)) throw error;
        const found = await describe();
        if (["AttachmentCount", "PermissionsBoundaryUsageCount"].some((uses) => text(found, uses) !== "0")) {
          throw new Error("The policy is still attached or serves as a boundary: detach it first.");
        }
        await dropOldest(Infinity);
        await iam("DeletePolicy", { PolicyArn });
      }),
  };
}

/** @type {Identities["explain"]} */
async function explain(holder, { action, resource, context }) {
  const entries = context.flatMap(([key, value], index) => [
    [`ContextEntries.member.${index + 1}.ContextKeyName`, key],
    [`ContextEntries.member.${index + 1}.ContextKeyValues.member.1`, value],
  ]);
  const [result] = await members("SimulatePrincipalPolicy", {
    PolicySourceArn: `arn:aws:iam::${session().account_id}:${holder.kind}/${holder.name}`,
    "ActionNames.member.1": action,
    "ResourceArns.member.1": resource,
    ...Object.fromEntries(entries),
  });
  const allowed = text(result, "EvalDecision") === "allowed";
  const [match] = all(result, "MatchedStatements/member");
  if (match) {
    const reason = `the statement in line ${text(match, "StartPosition/Line")} of policy '${text(match, "SourcePolicyId")}'`;
    return { allowed, reason, statement: documentOf(holder, match).then((found) => found && cut(found, match)) };
  }
  if (allowed) return { allowed, reason: "the action needs no Allow" };
  if (text(result, "PermissionsBoundaryDecisionDetail")) {
    return { allowed, reason: "the permissions boundary does not allow it" };
  }
  return { allowed, reason: "none of the caller's policies allows it" };
}

/**
 * Reads the policy of a matched statement. IAM names neither its path, nor the group of an inline policy.
 * @param {Holder} holder
 * @param {Element} match
 */
async function documentOf(holder, match) {
  const [name, type] = [text(match, "SourcePolicyId"), text(match, "SourcePolicyType")];
  if (type === holder.kind) return inline(holder, name).read();
  if (type === "aws-managed") return policy(`aws/${name}`).read();
  if (type === "user-managed") {
    return policy((await policies()).find((one) => shortName(one.name) === name)?.name ?? name).read();
  }
  const groups = (await memberships(holder)).map((group) => /** @type {Holder} */ ({ kind: "group", name: group }));
  const names = await Promise.all(groups.map(inlineNames));
  const owners = groups.filter((_, index) => names[index].includes(name));
  return owners.length === 1 ? inline(owners[0], name).read() : undefined;
}

/**
 * Returns the text of a matched statement. Columns count code points.
 * @param {string} document
 * @param {Element} match
 */
function cut(document, match) {
  const [start, end] = ["StartPosition", "EndPosition"].map((edge) => {
    const above = document.split("\n").slice(0, Number(text(match, `${edge}/Line`)) - 1);
    return above.reduce((sum, line) => sum + [...line].length + 1, Number(text(match, `${edge}/Column`)));
  });
  return [...document].slice(start - 1, end).join("");
}

/**
 * Returns the arguments of a call about a holder. The `*` in the action stands for `User`, `Group` or `Role`.
 * @type {(holder: Holder, action: string, more?: Query) => [string, Query]}
 */
function about({ kind, name }, action, more = {}) {
  return [action.replace("*", WORDS[kind]), { [`${WORDS[kind]}Name`]: name, ...more }];
}

/**
 * Returns the entries of all pages of a list.
 * @param {string} action
 * @param {Query} [parameters]
 */
async function members(action, parameters) {
  const pages = await pagesOf(action, parameters);
  return pages.flatMap((page) => [...page.children]).flatMap((list) => all(list, "member"));
}

/** @type {(action: string, parameters?: Query) => Promise<Element[]>} */
async function pagesOf(action, parameters) {
  const found = [];
  for (let marker = ""; ;) {
    const page = await iam(action, { ...parameters, MaxItems: 1000, Marker: marker || null });
    found.push(page);
    marker = text(page, "Marker");
    if (!marker) return found;
  }
}

/** @param {Element} entry */
function holderOf(entry) {
  const [[kind, word]] = Object.entries(WORDS).filter(([, word]) => text(entry, `${word}Name`));
  return { kind: /** @type {Kind} */ (kind), name: text(entry, `${word}Name`) };
}

/** @param {Element} entry */
function detailsOf(entry) {
  return {
    name: holderOf(entry).name,
    arn: text(entry, "Arn"),
    created: text(entry, "CreateDate"),
    boundary: policyAt(text(entry, "PermissionsBoundary/PermissionsBoundaryArn")),
    session_seconds_max: Number(text(entry, "MaxSessionDuration")),
  };
}

/** @param {string} arn */
function policyAt(arn) {
  if (arn.startsWith("arn:aws:iam::aws:")) return `aws/${shortName(arn)}`;
  return arn.split("/").length > 2 ? arn.slice(arn.indexOf("/")) : shortName(arn);
}

/** @param {string} name */
function arnOf(name) {
  if (BUILT_IN.has(name)) return `arn:aws:iam::aws:policy/${shortName(name)}`;
  return `arn:aws:iam::${session().account_id}:policy/${name.replace(/^\//, "")}`;
}
