//! Chooses the place of a report, and writes its objects.

use bytes::Bytes;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Entity};
use cairn_model::buckets::{Bucket, QualifiedName};
use cairn_model::delivery::{DeliveryOptions, DeliveryRequest};
use cairn_runtime::boxed;
use cairn_s3::address::Namespace;
use cairn_s3::encryption::RequestedEncryption;
use cairn_types::record::record;
use cairn_types::{AccountId, BucketName, ObjectKey, UnixMillis};

use super::accepted::{self, Acceptance, FINDINGS_FOLDER};
use super::line::{Outcome, TITLES};
use super::{Summary, Tally, Verifier};
use crate::limits::REPORT_PREFIX_BYTES_MAX;
use crate::{ProofError, buckets, settings};

record! {
    /// An operator's request for a comparison.
    pub struct VerifyOrder {
        1 => pub deep: bool,
        2 => pub started: UnixMillis,
        /// A bucket in the namespace of the migrated one.
        3 => pub report_bucket: BucketName,
        /// The folder of this report alone.
        4 => pub report_prefix: String,
        /// The owner of both buckets. A report names every key, so no other account may get it.
        5 => pub owner: AccountId,
        /// Needs format 3.
        65 => pub accept: Option<Acceptance>,
    }
}

impl VerifyOrder {
    /// Checks `report`, which is `BUCKET[/PREFIX]`. Without it, creates the owner's bucket for reports if necessary.
    #[boxed]
    pub async fn new(model: &Model, bucket: &Bucket, deep: bool, report: Option<&str>) -> Result<Self, AdminError> {
        let invalid = |reason: &str| AdminError::Invalid(format!("--report: {reason}"));
        let (access, owner) = (&bucket.access, settings::owner_number(model, bucket).await?);
        let place = report.map_or_else(|| format!("cairn-reports-{owner}/{}", access.name.as_str()), str::to_owned);
        let (name, prefix) = place.split_once('/').unwrap_or((&place, ""));
        let name = name.strip_prefix(&format!("{}:", access.namespace)).unwrap_or(name);
        let (Ok(namespace), Ok(name)) = (Namespace::parse(&access.namespace), BucketName::parse(name)) else {
            return Err(invalid("give a place such as reports/photos"));
        };
        if name == access.name {
            return Err(invalid("choose another bucket than the one that is compared"));
        }
        let (started, random) = (model.context().clock.wall(), u32::from_be_bytes(model.context().entropy.bytes()));
        let slash = if prefix.is_empty() || prefix.ends_with('/') { "" } else { "/" };
        let report_prefix = format!("{prefix}{slash}{}-{random:08x}/", started.to_basic_iso());
        if prefix.len() > REPORT_PREFIX_BYTES_MAX || ObjectKey::parse(report_prefix.clone()).is_err() {
            return Err(invalid(&format!("the prefix must be a valid key of at most {REPORT_PREFIX_BYTES_MAX} bytes")));
        }
        let name = QualifiedName { namespace, name };
        match model.buckets().find(&name, model.buckets().moment(), buckets::deadline(model)).await? {
            Some(found) if found.access.owner != access.owner => {
                return Err(invalid(&format!(
                    "{} has another owner: choose a bucket of the account {owner}",
                    name.name.as_str()
                )));
            }
            _ if report.is_none() => drop(buckets::create(model, &name, &access.owner).await?),
            Some(_) => {}
            None => return Err(AdminError::NotFound(Entity::Bucket(name.name.as_str().to_owned()))),
        }
        Ok(Self { deep, started, report_bucket: name.name, report_prefix, owner, ..Self::default() })
    }
}

impl Verifier {
    /// Writes one CSV file. A repeat replaces it. The names sort in the order of the keys.
    #[boxed]
    pub(crate) async fn write_lines(&self, range: u8, chunk: u32, lines: &[u8]) -> Result<(), ProofError> {
        let findings = accepted::findings_among(lines);
        if !findings.is_empty() {
            let body = [TITLES, &findings].concat();
            self.write(format!("{FINDINGS_FOLDER}{range:02}-{chunk:08}.csv"), "text/csv", body.into()).await?;
        }
        let body = [TITLES.as_bytes(), lines].concat();
        self.write(format!("versions/{range:02}-{chunk:08}.csv"), "text/csv", body.into()).await
    }

    /// Compares the settings, and writes the summary. `files` holds each range with its number of CSV files.
    #[boxed]
    pub async fn conclude(&self, tally: &Tally, files: &[(u8, u32)]) -> Result<Summary, ProofError> {
        let (model, bucket, migration) = (self.importer.model(), self.importer.bucket(), self.importer.migration());
        let totals = self.totals(tally).await?;
        let compared = settings::compare(model, bucket, migration).await?;
        let settings = [compared.list, totals.findings].concat();
        let summary = Summary {
            bucket: crate::plan::place(&buckets::name_of(bucket), &migration.prefix),
            source: crate::plan::place(&migration.source, &migration.source_prefix),
            deep: self.order.deep,
            ways: totals.ways,
            reservations: [totals.reservations, compared.reservations].concat(),
            started: self.order.started.to_string(),
            ended: model.context().clock.wall().to_string(),
            report: self.place(),
            files: files.iter().map(|(_, chunks)| u64::from(*chunks)).sum(),
            ..tally.summary(settings)
        };
        let mut summary = Summary { migration: accepted::name_of(migration), ..summary };
        self.accepted().await?.mark_settings(&mut summary.settings);
        let summary = summary.with_accepted(tally.count(Outcome::Accepted));
        let json = serde_json::to_string_pretty(&summary).expect("a summary has only texts and numbers") + "\n";
        self.write("summary.json".to_owned(), "application/json", json.into()).await?;
        Ok(summary)
    }

    fn place(&self) -> String {
        format!("{}/{}", self.order.report_bucket.as_str(), self.order.report_prefix)
    }

    async fn write(&self, name: String, content_type: &'static str, body: Bytes) -> Result<(), ProofError> {
        let failed = |reason: String| ProofError(format!("the report cannot be written to {}: {reason}", self.place()));
        let request = DeliveryRequest {
            service: "s3.amazonaws.com",
            source: self.importer.bucket(),
            destination: &self.order.report_bucket,
            expected_owner: Some(self.order.owner),
            key: ObjectKey::parse(self.order.report_prefix.clone() + &name)
                .map_err(|error| failed(error.to_string()))?,
            content_type,
            encryption: RequestedEncryption::default(),
            options: DeliveryOptions::default(),
        };
        self.deliverer.deliver(&request, body).await.map(drop).map_err(|error| failed(error.to_string()))
    }
}
