//! The reports that replicators store in the root shard: their rates, their errors, and the recovery marks of regions.
//!
//! A cluster's *recovery mark* is a number that changes whenever its metadata is recovered or restored. A *route* is
//! the set of enabled rules from one bucket to one destination. The *roster* is the list of running replicators.

use cairn_catalog::rows::{ReaderId, RecoveryMarks, ReplicatorRoster};
use cairn_metadata::{MetadataClient, MetadataError};
use cairn_runtime::Instant;
use cairn_types::record::{Record, record};
use cairn_types::{BucketId, ClusterId};

/// The reports are documents in the root shard whose names begin with this text.
const REPORT_PREFIX: &str = "replicator-report/";

record! {
    /// The recent work of one replicator.
    #[derive(Eq)]
    pub struct Report {
        /// The roster's epoch. The status ignores reports from other epochs.
        1 => pub epoch: u64,
        2 => pub routes: Vec<RouteReport>,
        /// The regions that did not answer the replicator's last call.
        3 => pub regions: Vec<RegionProblem>,
        /// The recovery marks of the regions that have been recovered.
        4 => pub marks: Vec<RegionMark>,
    }
}

record! {
    #[derive(Eq)]
    pub struct RegionMark {
        1 => pub cluster: ClusterId,
        2 => pub mark: u64,
    }
}

record! {
    #[derive(Eq)]
    pub struct RouteReport {
        1 => pub bucket: BucketId,
        2 => pub reader: ReaderId,
        3 => pub versions_per_hour: u64,
        4 => pub bytes_per_second: u64,
        /// Why the last attempt failed.
        5 => pub problem: Option<String>,
    }
}

record! {
    #[derive(Eq)]
    pub struct RegionProblem {
        1 => pub cluster: ClusterId,
        2 => pub problem: String,
    }
}

/// Returns the name of the report of the member with this place in the roster.
pub(crate) fn report_name(place: usize) -> String {
    format!("{REPORT_PREFIX}{place}")
}

/// Returns the reports of the roster's present members.
pub(crate) async fn reports(
    client: &MetadataClient,
    roster: &ReplicatorRoster,
    deadline: Instant,
) -> Result<Vec<Report>, MetadataError> {
    let documents = client.region_documents(REPORT_PREFIX, deadline).await?;
    let reports = documents.into_iter().filter_map(|document| Report::decode(document.row.document).ok());
    Ok(reports.filter(|report| report.epoch == roster.epoch).collect())
}

/// Returns the recovery marks of this cluster and of `destination`, without calling another region. An outdated mark is
/// harmless: it causes a comparison that was not needed.
pub(crate) async fn known_marks(
    client: &MetadataClient,
    destination: ClusterId,
    deadline: Instant,
) -> Result<RecoveryMarks, MetadataError> {
    let source = client.recovery_mark(deadline).await?;
    if client.cluster_row(deadline).await?.is_some_and(|own| own.cluster == destination) {
        return Ok(RecoveryMarks { source, destination: source });
    }
    let reports = reports(client, &client.replicators(deadline).await?, deadline).await?;
    let known = reports.iter().flat_map(|report| &report.marks).find(|known| known.cluster == destination);
    Ok(RecoveryMarks { source, destination: known.map_or(0, |known| known.mark) })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::{Record, RegionProblem, Report, RouteReport};

    #[test]
    fn a_report_keeps_its_bytes() {
        let route = RouteReport {
            versions_per_hour: 3,
            bytes_per_second: 4,
            problem: Some("a".into()),
            ..RouteReport::default()
        };
        let region = RegionProblem { problem: "b".into(), ..RegionProblem::default() };
        let report = Report { epoch: 9, routes: vec![route], regions: vec![region], ..Report::default() };
        let golden = Bytes::from_static(b"\x08\x09\x12\x07\x18\x03\x20\x04\x2a\x01a\x1a\x03\x12\x01b");
        assert_eq!(report.encode(), golden);
        assert_eq!(Report::decode(golden).unwrap(), report);
    }
}
