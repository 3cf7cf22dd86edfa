//! Finds the problems of one process in its own metrics. The thresholds are those of deploy/monitoring/alerts.yml.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cairn_jobs::{Problem, ProblemKind};
use cairn_telemetry::metrics::Page;
use cairn_types::UnixMillis;

/// A certificate is a problem for this long before it expires.
pub(crate) const CERTIFICATE_WARNING: Duration = Duration::from_hours(30 * 24);

/// Time over which the share of failed requests and the use of a limit are averaged.
const AVERAGE_OVER: Duration = Duration::from_mins(5);

const FAILED_SHARE_MAX: f64 = 0.01;
const LIMIT_SHARE_MAX: f64 = 0.9;

/// The kinds that a process can report about itself.
pub(super) const KINDS: [ProblemKind; 8] = [
    ProblemKind::CertificateExpires,
    ProblemKind::DiskDamage,
    ProblemKind::JournalIncomplete,
    ProblemKind::AccessLogLosesLines,
    ProblemKind::TaskPanicked,
    ProblemKind::RequestsFail,
    ProblemKind::LimitReached,
    ProblemKind::NetworkFileSystem,
];

/// An event that is a problem for some time after a counter has risen.
struct Incident {
    kind: ProblemKind,
    counters: &'static [&'static str],
    shown_for: Duration,
    text: &'static str,
}

const INCIDENTS: [Incident; 4] = [
    Incident {
        kind: ProblemKind::DiskDamage,
        counters: &["cairn_scrub_bad_fragments_total", "cairn_scrub_damage_total"],
        shown_for: Duration::from_hours(6),
        text: "the scrub has found damage in the last 6 hours. The log names the disk, and `cairn admin heal status` \
               shows whether the data was rebuilt",
    },
    Incident {
        kind: ProblemKind::JournalIncomplete,
        counters: &["cairn_journal_missing_changes_total"],
        // Like lost events, so that a check after a weekend still finds the loss.
        shown_for: Duration::from_hours(3 * 24),
        text: "a journal of the last 3 days lacks changes. The log names the bucket, whose readers must begin again \
               from a listing",
    },
    Incident {
        kind: ProblemKind::AccessLogLosesLines,
        counters: &["cairn_access_log_lost_lines_total"],
        shown_for: Duration::from_mins(15),
        text: "the access log has lost lines in the last 15 minutes: check the space and the speed of its disk",
    },
    Incident {
        kind: ProblemKind::TaskPanicked,
        counters: &["cairn_task_panics_total"],
        shown_for: Duration::from_hours(1),
        text: "a task has ended because of a bug in the last hour: report the log's lines with `panicked`, and restart \
               the process",
    },
];

/// The memory of earlier looks at the metrics. All times in it are counted from the start of the process.
#[derive(Default)]
pub(super) struct Symptoms {
    /// For each kind of incident that has happened: the sum of its counters, and when that sum last rose.
    incidents: BTreeMap<ProblemKind, (f64, Duration)>,
    /// The failed requests and all requests, at the last look.
    counted_requests: Fraction,
    failed_requests: Average,
    limits: BTreeMap<String, Average>,
}

#[derive(Clone, Copy, Default)]
struct Fraction {
    part: f64,
    whole: f64,
}

/// The average of a fraction over `AVERAGE_OVER`.
#[derive(Default)]
struct Average {
    samples: VecDeque<(Duration, Fraction)>,
    high_since: Option<Duration>,
}

impl Symptoms {
    /// Returns the present problems. Their texts hold no changing figure, because each change is stored.
    pub(super) fn look(&mut self, metrics: &Page, uptime: Duration, now: UnixMillis) -> Vec<Problem> {
        let mut found = of_certificates(metrics, now);
        found.extend(INCIDENTS.iter().filter_map(|incident| self.of_incident(incident, metrics, uptime)));
        found.extend(self.of_requests(metrics, uptime));
        found.extend(self.of_limits(metrics, uptime));
        found
    }

    fn of_incident(&mut self, incident: &Incident, metrics: &Page, uptime: Duration) -> Option<Problem> {
        let count: f64 = incident.counters.iter().map(|name| total(metrics, name)).sum();
        if count > self.incidents.get(&incident.kind).map_or(0.0, |(known, _)| *known) {
            self.incidents.insert(incident.kind, (count, uptime));
        }
        let (_, risen) = self.incidents.get(&incident.kind)?;
        (uptime < *risen + incident.shown_for).then(|| Problem::new(incident.kind, incident.text))
    }

    fn of_requests(&mut self, metrics: &Page, uptime: Duration) -> Option<Problem> {
        let by_status = metrics.sums("cairn_s3_requests_total", "status");
        // A client that exceeds its rate limit gets 503 on purpose.
        let part = by_status.get("5xx").unwrap_or(&0.0) - total(metrics, "cairn_s3_throttled_requests_total");
        let counted = Fraction { part, whole: by_status.values().sum() };
        let earlier = std::mem::replace(&mut self.counted_requests, counted);
        let new = Fraction { part: counted.part - earlier.part, whole: counted.whole - earlier.whole };
        let age = self.failed_requests.add(uptime, new, FAILED_SHARE_MAX)?;
        let text = "more than 1 % of the requests fail: look at the other problems, and at the warnings in the log";
        (age >= ProblemKind::RequestsFail.patience()).then(|| Problem::new(ProblemKind::RequestsFail, text))
    }

    fn of_limits(&mut self, metrics: &Page, uptime: Duration) -> Vec<Problem> {
        let capacities = metrics.sums("cairn_limit_capacity", "limit");
        let mut found = Vec::new();
        for (limit, part) in metrics.sums("cairn_limit_used", "limit") {
            let Some(&whole) = capacities.get(&limit).filter(|_| !may_be_full(&limit)) else { continue };
            let text = format!("more than 90 % of the limit {limit} is in use: see docs/reference/metrics.md#limits");
            let age = self.limits.entry(limit).or_default().add(uptime, Fraction { part, whole }, LIMIT_SHARE_MAX);
            if age.is_some_and(|age| age >= ProblemKind::LimitReached.patience()) {
                found.push(Problem::new(ProblemKind::LimitReached, text));
            }
        }
        found
    }
}

impl Average {
    /// Adds a sample. Returns for how long the average has been above `share_max`, or `None` if it is not above.
    fn add(&mut self, uptime: Duration, sample: Fraction, share_max: f64) -> Option<Duration> {
        self.samples.retain(|(taken, _)| *taken + AVERAGE_OVER > uptime);
        self.samples.push_back((uptime, sample));
        let part: f64 = self.samples.iter().map(|(_, sample)| sample.part).sum();
        let whole: f64 = self.samples.iter().map(|(_, sample)| sample.whole).sum();
        self.high_since = (whole > 0.0 && part > whole * share_max).then(|| self.high_since.unwrap_or(uptime));
        self.high_since.map(|since| uptime.saturating_sub(since))
    }
}

/// Returns whether a limit makes room by itself, as a cache does.
fn may_be_full(limit: &str) -> bool {
    matches!(limit, "read_ahead_bytes" | "metadata_log_bytes" | "revoked_certificates")
        || limit.ends_with("_cache_bytes")
        || limit.ends_with("_buffer_bytes")
}

fn total(metrics: &Page, name: &str) -> f64 {
    metrics.sums(name, "").values().sum()
}

fn of_certificates(metrics: &Page, now: UnixMillis) -> Vec<Problem> {
    let mut found = Vec::new();
    let mut judge = |name: &str, seconds: f64, advice: &str| {
        found.extend(of_certificate(name, UnixMillis(seconds as u64 * 1_000), now, advice));
    };
    for seconds in metrics.sums("cairn_certificate_expiry_timestamp_seconds", "").into_values() {
        judge("its certificate", seconds, "run `cairn cluster cert renew`, as in docs/operate/certificates.md");
    }
    for seconds in metrics.sums("cairn_authority_expiry_timestamp_seconds", "").into_values() {
        judge("an authority that it trusts", seconds, "replace the authority, as in docs/operate/certificates.md");
    }
    for (port, seconds) in metrics.sums("cairn_https_certificate_expiry_timestamp_seconds", "port") {
        judge(&format!("a certificate of its {port} port"), seconds, "overwrite the port's files with new ones");
    }
    found
}

/// Returns a problem if the certificate `name` is near its end, or past it.
pub(crate) fn of_certificate(name: &str, expires: UnixMillis, now: UnixMillis, advice: &str) -> Option<Problem> {
    let verb = if expires > now { "expires" } else { "has expired" };
    let problem = || Problem::new(ProblemKind::CertificateExpires, format!("{name} {verb} at {expires}: {advice}"));
    (expires.since(now) < CERTIFICATE_WARNING).then(problem)
}

#[cfg(test)]
mod tests {
    use cairn_runtime::gauges::Samples;

    use super::{Duration, INCIDENTS, KINDS, Page, ProblemKind, Symptoms, UnixMillis};

    const DAY_SECONDS: u64 = 86_400;

    /// Looks once a minute. Returns the minutes in which the kind is reported.
    fn reported(kind: ProblemKind, minutes: u64, fill: impl Fn(u64, &mut Samples)) -> Vec<u64> {
        assert!(KINDS.contains(&kind));
        let mut symptoms = Symptoms::default();
        let is_reported = |minute: &u64| {
            let mut samples = Samples::default();
            fill(*minute, &mut samples);
            let mut page = Page::default();
            page.add_samples(&samples);
            let found = symptoms.look(&page, Duration::from_mins(*minute), UnixMillis(minute * 60_000));
            assert!(found.iter().all(|problem| problem.kind == kind), "{found:?}");
            !found.is_empty()
        };
        (0..minutes).filter(is_reported).collect()
    }

    #[test]
    fn each_certificate_is_a_problem_in_its_last_30_days() {
        for name in [
            "cairn_certificate_expiry_timestamp_seconds",
            "cairn_authority_expiry_timestamp_seconds",
            "cairn_https_certificate_expiry_timestamp_seconds",
        ] {
            let found =
                reported(ProblemKind::CertificateExpires, 4, |_, out| out.add(name, &[], 30 * DAY_SECONDS + 90));
            assert_eq!(found, [2, 3], "{name}");
        }
    }

    #[test]
    fn an_incident_is_shown_for_its_time_after_the_counter_has_risen() {
        for incident in &INCIDENTS {
            let minutes = incident.shown_for.as_secs() / 60;
            for name in incident.counters {
                let found =
                    reported(incident.kind, minutes + 9, |minute, out| out.add(name, &[], (minute >= 3).into()));
                assert_eq!(found, Vec::from_iter(3..3 + minutes), "{name}");
            }
        }
    }

    #[test]
    fn only_lasting_failures_of_requests_are_a_problem() {
        let requests = |failed: fn(u64) -> u64, throttled: fn(u64) -> u64| {
            reported(ProblemKind::RequestsFail, 14, |minute, out| {
                out.add("cairn_s3_requests_total", &[("operation", &"Get"), ("status", &"2xx")], 100 * minute);
                out.add("cairn_s3_requests_total", &[("operation", &"Put"), ("status", &"5xx")], failed(minute));
                out.add("cairn_s3_throttled_requests_total", &[], throttled(minute));
            })
        };
        assert_eq!(requests(|minute| 2 * minute, |_| 0), [11, 12, 13]);
        assert!(requests(|minute| 2 * minute, |minute| 2 * minute).is_empty(), "rate limits refuse on purpose");
        assert!(requests(|minute| 500 * minute.min(1), |_| 0).is_empty(), "one burst is over after five minutes");
    }

    #[test]
    fn a_full_limit_is_a_problem_after_15_minutes_unless_it_is_a_cache() {
        let full = |limit: &str, used: u64| {
            reported(ProblemKind::LimitReached, 17, |_, out| {
                out.add("cairn_limit_capacity", &[("limit", &limit)], 100);
                out.add("cairn_limit_used", &[("limit", &limit)], used);
            })
        };
        assert_eq!(full("connections", 95), [15, 16]);
        assert!(full("connections", 85).is_empty() && full("block_cache_bytes", 100).is_empty());
    }
}
