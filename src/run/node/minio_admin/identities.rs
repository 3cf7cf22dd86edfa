//! `mc admin cluster iam`, and the commands on temporary keys.

use cairn_admin::remote_identities::export_in;
use cairn_iam::minio::import::{IdentityLine, IdentityOutcome, MinioIdentity};
use cairn_iam::store::Transaction;
use cairn_s3::{S3Error, S3ErrorCode};
use futures::FutureExt as _;
use serde_json::json;

use super::{Call, Outcome, refusal};

/// Skipped identities that the error names. The log has all of them.
const NAMED_MAX: usize = 10;

/// Imports all that it can, and then fails if an identity was skipped. MinIO would have overwritten such an identity,
/// so the script must not go on in that belief.
pub(super) async fn import(call: &Call<'_>) -> Outcome {
    let export = export_in(call.plain.body).map_err(|why| S3Error::with_message(S3ErrorCode::InvalidRequest, why))?;
    let model = &call.by.model;
    let end = call.plain.administrator.key_expires();
    let send = |identity: MinioIdentity| {
        async move { identity.import(Transaction::of_root(model).await?.for_key_until(end), false).await }.boxed()
    };
    let root_user = call.plain.administrator.key().map(|key| key.id.as_str());
    let lines = export.import_with(root_user, &send).await.map_err(refusal)?;
    for line in lines.iter().filter(|line| !line.notes.is_empty()) {
        tracing::warn!(kind = line.kind, name = ?line.name, notes = ?line.notes, "an import differs from MinIO's");
    }
    let is_skipped = |line: &&IdentityLine| line.outcome == IdentityOutcome::Skipped;
    let reason = |line: &IdentityLine| format!("{} '{}': {}", line.kind, line.name, line.notes.join("; "));
    let skipped: Vec<_> = lines.iter().filter(is_skipped).map(reason).collect();
    if !skipped.is_empty() {
        let named = skipped[..skipped.len().min(NAMED_MAX)].join(". ");
        let message = format!("Skipped {} of the identities, and imported the others. {named}", skipped.len());
        return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
    }
    let names =
        |kind: &str| -> Vec<_> { lines.iter().filter(|line| line.kind == kind).map(|line| &line.name).collect() };
    let added = json!({
        "policies": names("policy"),
        "users": names("user"),
        "groups": names("group"),
        "serviceAccounts": names("service account"),
    });
    Ok(super::json(&json!({"added": added, "skipped": {}, "removed": {}, "failed": {}})))
}

pub(super) fn refuse_export(_: &Call<'_>) -> impl Future<Output = Outcome> {
    refuse(
        "The export would hold every secret key in plain text, and Cairn gives out no stored secret. To save the \
         identities, run `cairn admin metadata backup`",
    )
}

pub(super) fn refuse_temporary_keys(_: &Call<'_>) -> impl Future<Output = Outcome> {
    refuse(
        "Cairn stores no temporary keys, so it cannot show or revoke one. To end all those of a key, give that key \
         another secret",
    )
}

fn refuse(reason: &'static str) -> std::future::Ready<Outcome> {
    std::future::ready(Err(S3Error::with_message(S3ErrorCode::NotImplemented, reason)))
}
