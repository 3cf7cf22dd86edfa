//! Answers queries about background jobs, in the root shard.

use cairn_types::BucketId;

use super::entry::{page, rest_of, trailing_id, trailing_text};
use crate::apply::Halt;
use crate::command::BucketScope;
use crate::keys::{
    Table, bucket_key, job_key, job_part_key, job_place_key, job_report_key, prefix_range, root_prefix,
    ruled_bucket_key,
};
use crate::limits::{ENTRIES_PER_QUERY_MAX, JOB_PARTS_MAX, JOB_REPORTS_PER_QUERY_MAX, JOBS_MAX};
use crate::query::{
    FindJobPlace, JobOrders, JobPlaces, JobReportPage, ListJobPlaces, ListJobReports, ListRuledBuckets, RuledBuckets,
};
use crate::rows::{BucketRow, JobPlaceRow, JobReportRow, JobRow, RuledBucketRow};
use crate::state::{CatalogRead, contradiction, read_row, required_row};

pub(super) fn orders(state: &dyn CatalogRead) -> Result<JobOrders, Halt> {
    let (prefix, mut orders) = (job_key(""), JobOrders::default());
    for (key, row) in page::<JobRow>(state, &prefix_range(prefix.to_vec()), JOBS_MAX)?.0 {
        orders.jobs.push((trailing_text(&key, prefix.len())?, row));
    }
    Ok(orders)
}

pub(super) fn reports(state: &dyn CatalogRead, query: &ListJobReports) -> Result<JobReportPage, Halt> {
    let range = job_report_key(&query.job, query.from)..job_report_key(&query.job, u64::MAX);
    let (rows, more) = page::<JobReportRow>(state, &range, JOB_REPORTS_PER_QUERY_MAX)?;
    let mut found = JobReportPage { more, ..JobReportPage::default() };
    for (key, row) in rows {
        let worker = key.last_chunk().ok_or_else(|| contradiction(&key, "the key does not end with a worker"))?;
        found.reports.push((u64::from_be_bytes(*worker), row));
    }
    Ok(found)
}

pub(super) fn place(state: &dyn CatalogRead, query: &FindJobPlace) -> Result<JobPlaceRow, Halt> {
    Ok(read_row(state, &job_place_key(query.bucket, &query.job))?.unwrap_or_default())
}

pub(super) fn places(state: &dyn CatalogRead, query: &ListJobPlaces) -> Result<JobPlaces, Halt> {
    let range = job_place_key(query.bucket, &query.job)..job_part_key(query.bucket, &query.job, u8::MAX);
    let (rows, _) = page::<JobPlaceRow>(state, &range, usize::from(JOB_PARTS_MAX) + 1)?;
    let places = rows.into_iter().map(|(key, row)| (key.get(range.start.len() + 1).copied().unwrap_or(0), row));
    Ok(JobPlaces { places: places.collect(), ..JobPlaces::default() })
}

pub(super) fn ruled_buckets(state: &dyn CatalogRead, query: &ListRuledBuckets) -> Result<RuledBuckets, Halt> {
    let range = rest_of(prefix_range(root_prefix(Table::RuledBucket)), &ruled_bucket_key(query.after));
    let (rows, more) = page::<RuledBucketRow>(state, &range, (query.max as usize).min(ENTRIES_PER_QUERY_MAX))?;
    let mut found = RuledBuckets::default();
    let is_wanted = |name: &String| match &query.document {
        Some(wanted) => name == wanted,
        None => RuledBucketRow::is_walked(name),
    };
    for (key, ruled) in rows {
        let bucket = BucketId(trailing_id(&key)?);
        found.next = more.then_some(bucket);
        if !ruled.documents.iter().any(is_wanted) {
            continue;
        }
        let row: BucketRow = required_row(state, &bucket_key(bucket))?;
        found.buckets.push(BucketScope { bucket, config_version: row.config_version });
    }
    Ok(found)
}
