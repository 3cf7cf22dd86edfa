//! Script commands and queries about background jobs.

use cairn_catalog::command::{CommandBody, JobOrder, OrderJob, PutJobPlace, ReportJob, TypedCommand};
use cairn_catalog::query::{FindJobPlace, ListJobPlaces, ListJobReports, ListRuledBuckets, Query};
use cairn_catalog::rows::{JobFailure, JobReportRow};
use cairn_types::UnixMillis;

use super::parse::Words;

pub(crate) fn command(words: &Words<'_>) -> CommandBody {
    let job = words.text("name").unwrap_or("walk").to_owned();
    let number = |name| words.number(name).unwrap_or(0);
    let order = |order| OrderJob { job: job.clone(), order, ..OrderJob::default() }.into_body();
    let epoch = number("epoch");
    match words.verb {
        "job-run" => order(JobOrder::Run),
        "job-pause" => order(JobOrder::Pause),
        "job-resume" => order(JobOrder::Resume),
        "job-place" => {
            let (bucket, expected, place) = (words.bucket(), number("is"), words.bytes("text"));
            PutJobPlace { job, bucket, epoch, expected, place, part: number("part") as u8, ..PutJobPlace::default() }
                .into_body()
        }
        _ => {
            let report = JobReportRow {
                workers: number("of") as u32,
                served: number("served"),
                last_success: words.number("success").map(UnixMillis),
                last_failure: words.text("error").map(|text| JobFailure { at: UnixMillis(1), message: text.into() }),
                failing: words.text("error").is_some(),
                ..JobReportRow::default()
            };
            ReportJob { job, worker: number("worker"), epoch, report, ..ReportJob::default() }.into_body()
        }
    }
}

pub(crate) fn query(words: &Words<'_>) -> Query {
    let job = "walk".to_owned();
    match words.verb {
        "?job-place" => Query::FindJobPlace(FindJobPlace { job, bucket: words.bucket() }),
        "?job-places" => Query::ListJobPlaces(ListJobPlaces { job, bucket: words.bucket() }),
        "?job-reports" => Query::ListJobReports(ListJobReports { job, from: words.number("from").unwrap_or(0) }),
        "?job-buckets" => Query::ListRuledBuckets(ListRuledBuckets { max: 10, ..ListRuledBuckets::default() }),
        _ => Query::JobOrders,
    }
}
