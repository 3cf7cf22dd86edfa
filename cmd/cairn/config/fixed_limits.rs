//! The section of `docs/config.md` about limits that cannot be configured. The numbers come from the crates'
//! `limits.rs`.

use std::fmt::Display;

use cairn_catalog::limits as catalog;
use cairn_gateway::limits as gateway;
use cairn_metadata::limits as metadata;
use cairn_runtime::limits as runtime;
use cairn_s3::limits as s3;
use cairn_storage::limits as storage;
use cairn_types::{GIB, KEY_BYTES_MAX, MIB};

const START: &str = "
## Limits without a key

| Limit | Value | Why it is fixed |
|---|---|---|
";

const PROTOCOL: &str = "clients expect the value of AWS";
const SHARED: &str = "all metadata members must refuse the same commands";
const ROW: &str = "the list is stored in one row of the metadata";

pub(super) fn section() -> String {
    let row = |limit: &str, value: &dyn Display, reason: &str| format!("| {limit} | {value} | {reason} |\n");
    let admission = cairn_objects::limits::ADMISSION_WAIT_MAX.as_secs();
    let rows = [
        row("GiB in a single upload or part", &(s3::PUT_BYTES_MAX / GIB), PROTOCOL),
        row("parts of an upload", &s3::PART_NUMBER_MAX, PROTOCOL),
        row("appends to an object", &catalog::APPENDS_MAX, PROTOCOL),
        row("bytes of an object's key", &KEY_BYTES_MAX, PROTOCOL),
        row("bytes of user metadata", &s3::USER_METADATA_BYTES_MAX, PROTOCOL),
        row("bytes of a request's headers", &s3::HEADER_SECTION_BYTES_MAX, PROTOCOL),
        row("bytes of a bucket policy", &s3::POLICY_BYTES_MAX, PROTOCOL),
        row("keys in a page of a listing", &s3::LIST_ENTRIES_MAX, PROTOCOL),
        row("tags of an object", &s3::OBJECT_TAGS_MAX, PROTOCOL),
        row("seconds by which a client's clock may differ", &s3::CLOCK_SKEW_MAX.as_secs(), PROTOCOL),
        row("tags of a bucket", &s3::BUCKET_TAGS_MAX, PROTOCOL),
        row("keys in one DeleteObjects", &s3::DELETE_OBJECTS_MAX, PROTOCOL),
        row("grants of an ACL", &s3::ACL_GRANTS_MAX, PROTOCOL),
        row("CORS rules of a bucket", &s3::CORS_RULES_MAX, PROTOCOL),
        row("seconds for which a presigned URL is valid", &s3::PRESIGNED_EXPIRES_SECONDS_MAX, PROTOCOL),
        row("policies attached to a user", &gateway::POLICIES_PER_USER_MAX, PROTOCOL),
        row(
            "prefixes excluded from versioning",
            &s3::EXCLUDED_PREFIXES_MAX,
            "every write is compared with all of them",
        ),
        row("seconds that an upload waits for memory", &admission, "the AWS SDKs give up after 60 seconds"),
        row("active access keys of a user", &catalog::ACTIVE_KEYS_PER_USER_MAX, SHARED),
        row("access keys of a user", &catalog::ACCESS_KEYS_PER_USER_MAX, SHARED),
        row("processes that write metadata at the same time", &catalog::SESSIONS_MAX, SHARED),
        row("revoked certificates", &catalog::REVOKED_CERTIFICATES_MAX, SHARED),
        row("versions of a KMS key", &gateway::KEY_VERSIONS_MAX, ROW),
        row("accounts that share a KMS key", &gateway::KEY_SHARES_MAX, ROW),
        row("MiB that stay free on a metadata disk", &(metadata::LOG_RESERVE_BYTES / MIB), "deletes need this space"),
        row("connections to the admin port", &gateway::ADMIN_CONNECTIONS_MAX, "a new connection replaces an idle one"),
        row(
            "disks of a storage node",
            &metadata::DISKS_PER_NAME_MAX,
            "the list of all disks must fit into one message",
        ),
        row(
            "reservations for fragments on a storage node",
            &storage::RESERVATIONS_MAX,
            "more would only wait for the same disks",
        ),
        row(
            "reads or writes that wait for one disk",
            &runtime::DISK_QUEUE_MAX,
            "a longer queue would not make the disk faster",
        ),
    ];
    START.to_owned() + &rows.concat()
}
