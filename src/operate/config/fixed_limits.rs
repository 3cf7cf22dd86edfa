//! Generates the section of `docs/reference/settings.md` about limits that cannot be configured. The numbers come from
//! the crates' `limits.rs`.

use std::fmt::Display;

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
        row("GiB in a single upload or part", &(cairn_s3::limits::PUT_BYTES_MAX / GIB), PROTOCOL),
        row("parts of an upload", &cairn_s3::limits::PART_NUMBER_MAX, PROTOCOL),
        row("appends to an object", &cairn_catalog::limits::APPENDS_MAX, PROTOCOL),
        row("bytes of an object's key", &KEY_BYTES_MAX, PROTOCOL),
        row("bytes of user metadata", &cairn_s3::limits::USER_METADATA_BYTES_MAX, PROTOCOL),
        row("bytes of a request's headers", &cairn_s3::limits::HEADER_SECTION_BYTES_MAX, PROTOCOL),
        row("bytes of user metadata in OSS", &cairn_s3::limits::OSS_USER_METADATA_BYTES_MAX, "the limit of OSS"),
        row("bytes of an OSS request's headers", &cairn_s3::limits::OSS_HEADER_SECTION_BYTES_MAX, "twice its metadata"),
        row("bytes of a bucket policy", &cairn_s3::limits::POLICY_BYTES_MAX, PROTOCOL),
        row("keys in a page of a listing", &cairn_s3::limits::LIST_ENTRIES_MAX, PROTOCOL),
        row("tags of an object", &cairn_s3::limits::OBJECT_TAGS_MAX, PROTOCOL),
        row("seconds by which a client's clock may differ", &cairn_s3::limits::CLOCK_SKEW_MAX.as_secs(), PROTOCOL),
        row("tags of a bucket", &cairn_s3::limits::BUCKET_TAGS_MAX, PROTOCOL),
        row("keys in one DeleteObjects", &cairn_s3::limits::DELETE_OBJECTS_MAX, PROTOCOL),
        row("grants of an ACL", &cairn_s3::limits::ACL_GRANTS_MAX, PROTOCOL),
        row("CORS rules of a bucket", &cairn_s3::limits::CORS_RULES_MAX, PROTOCOL),
        row(
            "seconds for which a presigned URL with signature version 4 is valid",
            &cairn_s3::limits::PRESIGNED_EXPIRES_SECONDS_MAX,
            PROTOCOL,
        ),
        row("policies attached to a user", &cairn_model::limits::POLICIES_PER_USER_MAX, PROTOCOL),
        row(
            "prefixes excluded from versioning",
            &cairn_s3::limits::EXCLUDED_PREFIXES_MAX,
            "every write is compared with all of them",
        ),
        row("seconds that an upload waits for memory", &admission, "the AWS SDKs give up after 60 seconds"),
        row("active access keys of a user", &cairn_catalog::limits::ACTIVE_KEYS_PER_USER_MAX, SHARED),
        row("access keys of a user", &cairn_catalog::limits::ACCESS_KEYS_PER_USER_MAX, SHARED),
        row("processes that write metadata at the same time", &cairn_catalog::limits::SESSIONS_MAX, SHARED),
        row("revoked certificates", &cairn_catalog::limits::REVOKED_CERTIFICATES_MAX, SHARED),
        row("versions of a KMS key", &cairn_model::limits::KEY_VERSIONS_MAX, ROW),
        row("accounts that share a KMS key", &cairn_model::limits::KEY_SHARES_MAX, ROW),
        row(
            "MiB that stay free on a metadata disk",
            &(cairn_metadata::limits::LOG_RESERVE_BYTES / MIB),
            "deletes need this space",
        ),
        row(
            "connections to the admin port",
            &cairn_http_server::limits::ADMIN_CONNECTIONS_MAX,
            "a new connection replaces an idle one",
        ),
        row(
            "disks of a storage node",
            &cairn_metadata::limits::DISKS_PER_NAME_MAX,
            "the list of all disks must fit into one message",
        ),
        row(
            "reservations for fragments on a storage node",
            &cairn_storage::limits::RESERVATIONS_MAX,
            "more would only wait for the same disks",
        ),
        row(
            "reads or writes that wait for one disk",
            &cairn_runtime::limits::DISK_QUEUE_MAX,
            "a longer queue would not make the disk faster",
        ),
    ];
    START.to_owned() + &rows.concat()
}
