//! Every bound of IAM and STS. Those without a reason are the same as on AWS.

use std::ops::RangeInclusive;
use std::time::Duration;

use cairn_types::{KIB, MIB};

/// The number of users and of policies binds only the IAM API. An administrator can make more.
pub const USERS_MAX: u32 = 5_000;
pub const POLICIES_MAX: u32 = 1_500;
pub const GROUPS_MAX: u32 = 500;
pub const ROLES_MAX: u32 = 1_000;
pub const PROVIDERS_MAX: u32 = 100;
/// Maximum number of LDAP users and groups with attached policies. Deleting a policy reads them all.
pub const LDAP_ENTRIES_MAX: u32 = 5_000;

/// Characters of all inline policies of one holder, without white space.
pub const USER_INLINE_CHARACTERS_MAX: usize = 2_048;
pub const GROUP_INLINE_CHARACTERS_MAX: usize = 5_120;
pub const ROLE_INLINE_CHARACTERS_MAX: usize = 10_240;
pub const TRUST_CHARACTERS_MAX: usize = 4_096;
/// Characters of the policy of a service account, as on MinIO.
pub const NARROWING_CHARACTERS_MAX: usize = 4_096;
/// With its white space, a document has at most this many bytes for each character of its limit. Documents are stored
/// as they were sent, and an indented one has about twice its characters.
pub const BYTES_PER_CHARACTER_MAX: usize = 4;
pub const POLICY_VERSIONS_MAX: usize = 5;
pub const DESCRIPTION_CHARACTERS_MAX: usize = 1_000;
pub const TAGS_MAX: usize = 50;
pub const TAG_KEY_CHARACTERS_MAX: usize = 128;
pub const TAG_VALUE_CHARACTERS_MAX: usize = 256;

pub const CLIENT_IDS_MAX: usize = 100;
pub const THUMBPRINTS_MAX: usize = 5;
/// Longest URL of a provider, client id, or subject of a token.
pub const PROVIDER_TEXT_BYTES_MAX: usize = 255;
/// Longest PEM text with private authorities: about 20 certificates.
pub const AUTHORITY_BYTES_MAX: usize = 32 * KIB as usize;

/// Parameters of one call. 50 tags and 100 client ids fit.
pub const PARAMETERS_MAX: usize = 1_000;
pub const PAGE_ITEMS: RangeInclusive<u64> = 1..=1_000;
pub const PAGE_ITEMS_DEFAULT: u64 = 100;
/// A page ends early at this size, so that a list of large documents takes little memory.
pub const PAGE_BYTES_MAX: usize = MIB as usize;
/// Pairs of an action and a resource in one simulation. They are decided without a pause.
pub const SIMULATED_MAX: usize = 1_000;

/// Attempts of a change while other gateways keep changing the same account.
pub const CHANGE_ATTEMPTS_MAX: u32 = 40;
/// Longest random pause between two such attempts, in milliseconds.
pub const CHANGE_PAUSE_MILLISECONDS: u64 = 100;

pub const SESSION_SECONDS_MIN: u64 = 900;
pub const SESSION_SECONDS_DEFAULT: u64 = 3_600;
pub const ROLE_SESSION_SECONDS: RangeInclusive<u64> = 3_600..=43_200;
pub const CHAINED_SECONDS_MAX: u64 = 3_600;
/// Longest session of an LDAP user, and of `AssumeRole` without a role: a week.
pub const ROLELESS_SESSION_SECONDS_MAX: u64 = 604_800;
/// The same for an identity from MinIO: 365 days, as there.
pub const MINIO_SESSION_SECONDS_MAX: u64 = 31_536_000;
pub const USER_SESSION_SECONDS_MAX: u64 = 129_600;
pub const USER_SESSION_SECONDS_DEFAULT: u64 = 43_200;
pub const SESSION_POLICY_CHARACTERS_MAX: usize = 2_048;
/// Longest LDAP login name. It is part of the token.
pub const LDAP_NAME_BYTES_MAX: usize = 256;

/// Longest call to the LDAP directory, with the wait for a place.
pub const LDAP_WAIT_MAX: Duration = Duration::from_secs(10);
/// Time after which a call also tries the next LDAP server, or the next address of a server.
pub const LDAP_SERVER_WAIT: Duration = Duration::from_secs(2);
/// Maximum number of URLs of the directory. One call can have a connection to each of their addresses.
pub const LDAP_SERVERS_MAX: usize = 8;
/// Servers that may refuse the password for searches in one call. One server can be out of date. Each further refusal
/// would count for a lock-out, which stops all sign-ins.
pub const LDAP_REFUSED_BINDS_MAX: usize = 2;
/// Groups whose outer groups one search asks for. With 100 bytes for each, the filter stays near 10 KB.
pub const LDAP_GROUPS_PER_SEARCH: usize = 100;
/// Maximum number of sign-ins that one gateway has in flight at the directory. As many other calls can run.
pub const LDAP_CALLS_MAX: usize = 16;
/// Maximum number of groups of an LDAP user. One query to the catalog takes the user and all groups.
pub const LDAP_GROUPS_MAX: i32 = 999;

pub const WEB_TOKEN_BYTES_MAX: usize = 20_000;
/// A provider's clock may be this far ahead.
pub const WEB_TOKEN_LEEWAY: Duration = Duration::from_secs(60);
/// Longest discovery document or key set. Those of large providers have about 15 KiB.
pub const PROVIDER_ANSWER_BYTES_MAX: usize = 128 * KIB as usize;
/// Longest time for fetching both. SDKs wait longer than that for STS.
pub const PROVIDER_WAIT_MAX: Duration = Duration::from_secs(5);
/// Longest wait for fresh keys if the token's key is known already.
pub const KNOWN_KEY_WAIT_MAX: Duration = Duration::from_secs(1);
/// Pause between two fetches from one provider. Strangers can send unknown key ids.
pub const PROVIDER_FETCH_PAUSE: Duration = Duration::from_secs(60);
/// Age at which keys are fetched again, so that a withdrawn key stops working.
pub const PROVIDER_KEYS_FRESH_MAX: Duration = Duration::from_secs(600);
/// Keys that are kept of one provider; each takes about 600 bytes.
pub const PROVIDER_KEYS_MAX: usize = 100;
/// Providers whose keys one gateway keeps. The least recently used one goes first.
pub const PROVIDERS_KEPT_MAX: usize = 512;

/// Longest body of one of MinIO's admin calls. The largest policy fits.
pub const MINIO_BODY_BYTES_MAX: usize = 128 * KIB as usize;
/// Longest ZIP file of `mc admin cluster iam import`, and longest file in it. A user takes about 100 bytes.
pub const MINIO_IMPORT_BYTES_MAX: usize = 8 * MIB as usize;
/// Calls of `mc admin` that one user can have waiting at a gateway. Terraform sends ten at a time.
pub const MINIO_CALLS_PER_USER_MAX: usize = 16;

/// Providers on the console's sign-in page, and roles that a sign-in at one of them tries.
pub const CONSOLE_CLIENTS_MAX: u32 = 10;
pub const CONSOLE_ROLES_MAX: usize = 10;
/// Policies of a session from a provider in MinIO's form. One query reads them all.
pub const OPENID_POLICIES_MAX: usize = 100;
/// Names in the claim of such a provider. It can list all groups of a person, and each name costs a query.
pub const CLAIMED_NAMES_MAX: usize = 1_000;
/// The time that a person has for the provider's own sign-in page.
pub const CODE_FLOW_MAX: Duration = Duration::from_secs(15 * 60);

/// Longest name of an access key. It must fit into a row of a table.
pub const KEY_NAME_CHARACTERS_MAX: usize = 64;
