//! Stores the orders, reports and places of background jobs, and keeps the index of buckets with rules.

use bytes::Bytes;
use cairn_types::record::Record;
use cairn_types::{BucketId, NodeId};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::identity::check_name;
use crate::command::{JobOrder, OrderJob, PutJobPlace, ReportJob};
use crate::format::{LIFECYCLE_FORMAT, PROBLEMS_FORMAT};
use crate::keys::{
    bucket_key, job_key, job_part_key, job_place_key, job_report_key, node_key, prefix_range, replicators_key,
    ruled_bucket_key,
};
use crate::limits::{
    JOB_NAME_BYTES_MAX, JOB_PART_BYTES_MAX, JOB_PARTS_MAX, JOB_PLACE_BYTES_MAX, JOB_REPORT_BYTES_MAX, JOBS_MAX,
    REPLICATORS_MAX,
};
use crate::reply::Refusal;
use crate::rows::{
    BucketRow, ENDED_MIGRATION_DOCUMENT, JobPlaceRow, JobReportRow, JobRow, NodeRow, ReplicatorRoster, RuledBucketRow,
    SOURCE_DOCUMENT,
};

pub(super) fn order(draft: &mut Draft<'_>, command: &OrderJob) -> Result<u64, Halt> {
    let mut row = register(draft, &command.job)?;
    match command.order {
        JobOrder::Run => row.requested = (row.requested + 1).max(draft.now.0),
        JobOrder::Pause => row.paused = true,
        JobOrder::Resume => row.paused = false,
    }
    draft.put(job_key(&command.job), &row);
    Ok(row.requested)
}

pub(super) fn report(draft: &mut Draft<'_>, command: &ReportJob) -> Result<(), Halt> {
    check_epoch(draft, command.epoch)?;
    let is_worker = match command.report.workers {
        0 => draft.get::<NodeRow>(&node_key(NodeId(command.worker)))?.is_some(),
        workers => command.worker < u64::from(workers) && workers as usize <= REPLICATORS_MAX,
    };
    if !is_worker || command.report.encode().len() > JOB_REPORT_BYTES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let mut job = register(draft, &command.job)?;
    let key = job_report_key(&command.job, command.worker);
    let mut row = JobReportRow { first_reported: draft.now, reported: draft.now, ..command.report.clone() };
    let earlier = draft.get::<JobReportRow>(&key)?;
    let troubled_since = earlier.as_ref().and_then(|earlier| earlier.troubled_since);
    if let Some(earlier) = earlier {
        row.first_reported = earlier.first_reported;
        // A process that has just started knows nothing of earlier passes.
        if row.last_success.is_none() && row.last_failure.is_none() {
            row.failing = earlier.failing;
        }
        row.last_success = row.last_success.or(earlier.last_success);
        row.last_failure = row.last_failure.or(earlier.last_failure);
        if row.counts.is_empty() {
            row.counts = earlier.counts;
        }
    }
    // A worker's clock that runs ahead must not hide that the job is overdue.
    row.last_success = row.last_success.map(|at| at.min(draft.now));
    row.advanced = row.advanced.map(|at| at.min(draft.now));
    if draft.has_reached(PROBLEMS_FORMAT)? {
        let is_troubled = row.failing || !row.failed_buckets.is_empty();
        // Before its first pass has ended, a new process does not know whether the buckets still fail.
        let is_unproven = command.report.last_success.is_none();
        row.troubled_since =
            if is_troubled { troubled_since.or(Some(draft.now)) } else { troubled_since.filter(|_| is_unproven) };
    }
    draft.put(key, &row);
    if row.workers > 0 && row.served > job.served {
        job.served = job.served.max(served_by_all(draft, command)?.min(job.requested));
        draft.put(job_key(&command.job), &job);
    }
    Ok(())
}

/// Returns the latest request that all workers have served. Reports from a roster of another size do not count, because
/// the buckets were divided differently then.
fn served_by_all(draft: &Draft<'_>, command: &ReportJob) -> Result<u64, Halt> {
    let (mut served, workers) = (command.report.served, command.report.workers);
    for other in (0..u64::from(workers)).filter(|other| *other != command.worker) {
        let row = draft.get::<JobReportRow>(&job_report_key(&command.job, other))?;
        served = served.min(row.filter(|row| row.workers == workers).map_or(0, |row| row.served));
    }
    Ok(served)
}

pub(super) fn put_place(draft: &mut Draft<'_>, command: &PutJobPlace) -> Result<u64, Halt> {
    check_epoch(draft, command.epoch)?;
    let bytes_max = if command.part == 0 { JOB_PLACE_BYTES_MAX } else { JOB_PART_BYTES_MAX };
    if command.place.len() > bytes_max || command.part > JOB_PARTS_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    if draft.get::<BucketRow>(&bucket_key(command.bucket))?.is_none() {
        return refuse(Refusal::NoSuchBucket);
    }
    register(draft, &command.job)?;
    let key = job_part_key(command.bucket, &command.job, command.part);
    let present = draft.get::<JobPlaceRow>(&key)?.map_or(0, |row| row.version);
    if present != command.expected {
        return refuse(Refusal::VersionDiffers(present));
    }
    if command.place.is_empty() {
        draft.delete(key);
        return Ok(0);
    }
    let version = draft.index.0;
    draft.put(key, &JobPlaceRow { place: command.place.clone(), version, ..JobPlaceRow::default() });
    Ok(version)
}

/// Returns the row of a job, and creates the row at the job's first command. So `JOBS_MAX` bounds all tables of jobs.
fn register(draft: &mut Draft<'_>, job: &str) -> Result<JobRow, Halt> {
    check_name(&[job])?;
    if let Some(row) = draft.get(&job_key(job))? {
        return Ok(row);
    }
    if job.len() > JOB_NAME_BYTES_MAX || keys_under(draft, &job_key(""))?.len() >= JOBS_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    draft.put(job_key(job), &JobRow::default());
    Ok(JobRow::default())
}

fn keys_under(draft: &Draft<'_>, prefix: &[u8]) -> Result<Vec<Bytes>, Halt> {
    let range = prefix_range(prefix.to_vec());
    draft.state.scan(&range.start[..]..&range.end[..]).map(|row| Ok(row?.0)).collect()
}

/// Refuses a replicator whose work may have gone to another one.
fn check_epoch(draft: &Draft<'_>, epoch: u64) -> Result<(), Halt> {
    let present = draft.get::<ReplicatorRoster>(&replicators_key())?.map_or(0, |roster| roster.epoch);
    if epoch == 0 || epoch == present { Ok(()) } else { refuse(Refusal::VersionDiffers(present)) }
}

/// Updates the index of buckets with rules. `changes` has the name of each changed document, and whether it exists now.
pub(super) fn index_rules<'a>(
    draft: &mut Draft<'_>,
    bucket: BucketId,
    changes: impl IntoIterator<Item = (&'a str, bool)>,
) -> Result<(), Halt> {
    let holds_rules = |name: &str| {
        RuledBucketRow::is_walked(name) || matches!(name, "logging" | SOURCE_DOCUMENT | ENDED_MIGRATION_DOCUMENT)
    };
    let changes: Vec<_> = changes.into_iter().filter(|(name, _)| holds_rules(name)).collect();
    if changes.is_empty() || !draft.has_reached(LIFECYCLE_FORMAT)? {
        return Ok(());
    }
    let key = ruled_bucket_key(bucket);
    let mut row: RuledBucketRow = draft.get(&key)?.unwrap_or_default();
    for (name, exists) in changes {
        row.documents.retain(|other| other != name);
        row.documents.extend(exists.then(|| name.to_owned()));
    }
    match row.documents.is_empty() {
        // With the old place, the same rules would count as applied when they are set again.
        true => forget_bucket(draft, bucket)?,
        false if row.documents.iter().any(|name| RuledBucketRow::is_walked(name)) => draft.put(key, &row),
        false => {
            draft.delete(job_place_key(bucket, "walk"));
            draft.put(key, &row);
        }
    }
    Ok(())
}

/// Removes the places and the index entry of a bucket. Format 1 has no such rows, so its writes stay the same.
pub(super) fn forget_bucket(draft: &mut Draft<'_>, bucket: BucketId) -> Result<(), Halt> {
    for prefix in [job_place_key(bucket, ""), ruled_bucket_key(bucket)] {
        for key in keys_under(draft, &prefix)? {
            draft.delete(key);
        }
    }
    Ok(())
}
