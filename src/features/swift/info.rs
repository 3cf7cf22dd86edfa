//! `GET /info`: the features and limits, for anybody. Clients choose their way by it, so it names only what works.

use cairn_dialects::{Answer, Refusal};
use cairn_s3::limits::{
    HEADER_SECTION_BYTES_MAX, MANIFEST_BYTES_MAX, METADATA_ITEMS_MAX, METADATA_NAME_BYTES_MAX,
    METADATA_TOTAL_BYTES_MAX, METADATA_VALUE_BYTES_MAX, PUT_BYTES_MAX, STATIC_SEGMENTS_MAX,
};
use cairn_types::{BUCKET_NAME_BYTES_MAX, KEY_BYTES_MAX};
use http::{Method, StatusCode};
use serde_json::json;

use crate::container::STORAGE_POLICY;
use crate::format;
use crate::limits::{BULK_DELETES_MAX, BULK_FAILURES_MAX, LISTING_ENTRIES_MAX};
use crate::route::method_not_allowed;

pub(crate) fn answer(method: &Method) -> Result<Answer, Refusal> {
    if !method.is_safe() {
        return Err(method_not_allowed(method, "GET, HEAD"));
    }
    let info = json!({
        "swift": {
            "max_file_size": PUT_BYTES_MAX,
            "max_meta_count": METADATA_ITEMS_MAX,
            "max_meta_name_length": METADATA_NAME_BYTES_MAX,
            "max_meta_value_length": METADATA_VALUE_BYTES_MAX,
            "max_meta_overall_size": METADATA_TOTAL_BYTES_MAX,
            "max_header_size": HEADER_SECTION_BYTES_MAX,
            "max_account_name_length": 63,
            "max_container_name_length": BUCKET_NAME_BYTES_MAX,
            "max_object_name_length": KEY_BYTES_MAX,
            "account_listing_limit": LISTING_ENTRIES_MAX,
            "container_listing_limit": LISTING_ENTRIES_MAX,
            "allow_account_management": false,
            "policies": [{"name": STORAGE_POLICY, "aliases": STORAGE_POLICY, "default": true}],
        },
        "slo": {
            "max_manifest_segments": STATIC_SEGMENTS_MAX,
            "max_manifest_size": MANIFEST_BYTES_MAX,
            "min_segment_size": 1,
        },
        "dlo": {},
        "bulk_delete": {"max_deletes_per_request": BULK_DELETES_MAX, "max_failed_deletes": BULK_FAILURES_MAX},
        "tempurl": {
            "methods": ["GET", "HEAD", "PUT", "POST", "DELETE"],
            "allowed_digests": ["sha1", "sha256", "sha512"],
            "outgoing_remove_headers": ["x-object-meta-*"],
            "outgoing_allow_headers": ["x-object-meta-public-*"],
        },
        "object_versioning": {},
    });
    Ok(format::document(StatusCode::OK, format::JSON, info.to_string()))
}
