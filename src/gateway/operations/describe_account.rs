//! Shows the size and the settings of the caller's account.

use cairn_catalog::query::NamedAccount;
use cairn_metadata::MetadataError;
use cairn_model::identity::documents::{TEMP_URL_KEYS_KIND, USER_METADATA_KIND};
use cairn_model::temp_url::KeySlots;
use cairn_model::usage::measure_buckets;
use cairn_model::{AccountDocument, user_metadata};
use cairn_policy::Action;
use cairn_s3::configuration::Compartment;
use cairn_s3::operation::{Contents, DescribeAccount, DescribeAccountOutput};
use cairn_s3::{S3Error, S3ErrorCode};

use super::Serve;
use crate::access::OnAccount;
use crate::request::{AccountIdentifier, Body, ConditionSource, Exchange, Reply, catalog_failed, find_account};
use crate::steps::contents::contents_in;

impl Serve for DescribeAccount {
    type Access = OnAccount;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> OnAccount {
        OnAccount { action: Action::ListAllMyBuckets }
    }

    async fn serve(self, exchange: &Exchange, (): &mut (), _: Body<'_>) -> Result<Reply<Self::Output>, S3Error> {
        let model = exchange.gateway.model();
        let (id, _) = exchange.require_account()?;
        let caller = exchange.caller.identity().ok_or(S3ErrorCode::AccessDenied)?;
        let account = find_account(exchange, AccountIdentifier::Canonical(id.clone())).await?;
        let account = account.ok_or(S3ErrorCode::AccessDenied)?;
        let read = |kind| AccountDocument::read(model, id, kind, exchange.deadline);
        let found =
            futures::future::try_join3(read(USER_METADATA_KIND), read(TEMP_URL_KEYS_KIND), sum(exchange, &account));
        let (metadata, keys, (buckets, contents)) = found.await.map_err(|error| catalog_failed(&error))?;
        let output = DescribeAccountOutput {
            created: account.row.created,
            buckets,
            contents,
            metadata: user_metadata::read(metadata.content.as_ref())?,
            temp_url_keys: KeySlots::of_account(model, id, keys.content.as_ref())
                .shown_to(caller, model.identities())
                .await,
            s3_compartment: Compartment::from_stored(account.row.default_compartment),
            swift_compartment: Compartment::from_stored(account.row.swift_compartment),
        };
        Ok(output.into())
    }
}

/// Returns the number of the account's buckets, and their contents together.
async fn sum(exchange: &Exchange, account: &NamedAccount) -> Result<(u64, Contents), MetadataError> {
    let mut buckets = 0;
    let mut total = Contents::default();
    let mut next = Some(String::new());
    while let Some(after) = next {
        let page = measure_buckets(exchange.gateway.metadata(), Some(account.clone()), &after).await?;
        for contents in page.buckets.iter().map(|bucket| contents_in(&bucket.usage)) {
            buckets += 1;
            total.objects += contents.objects;
            total.bytes += contents.bytes;
        }
        next = page.next;
    }
    Ok((buckets, total))
}
