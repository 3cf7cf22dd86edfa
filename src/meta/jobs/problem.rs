//! The problems that the status page lists, and the table of their kinds.

use std::time::Duration;

/// Something that an operator must act on, or should know.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    pub kind: ProblemKind,
    pub scope: Scope,
    /// A message that says which component is affected, what is wrong, and what to do. It may quote a user's text.
    pub text: String,
}

/// Says which form of `cairn admin status --check` fails for a problem.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Scope {
    /// Both forms fail. It may be unsafe to stop another node.
    Cluster,
    /// `--check` fails, but `--check=cluster` passes. A rolling restart can go on.
    Other,
    /// Both forms pass.
    Notice,
}

impl Problem {
    pub fn new(kind: ProblemKind, text: impl Into<String>) -> Self {
        Self { kind, scope: kind.scope(), text: text.into() }
    }

    pub fn notice(kind: ProblemKind, text: impl Into<String>) -> Self {
        Self { kind, scope: Scope::Notice, text: text.into() }
    }

    /// Returns a problem if the trouble has lasted for the [patience](ProblemKind::patience) of its kind, and a notice
    /// before that.
    pub fn lasting(kind: ProblemKind, age: Duration, text: impl Into<String>) -> Self {
        if age < kind.patience() { Self::notice(kind, text) } else { Self::new(kind, text) }
    }

    pub fn is_notice(&self) -> bool {
        self.scope == Scope::Notice
    }
}

macro_rules! problem_kinds {
    ($($(#[$doc:meta])* $name:ident $label:literal $scope:ident $minutes:literal,)+) => {
        /// Kinds of problems. Their labels must not change, because operators' alert rules depend on them.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum ProblemKind {
            $($(#[$doc])* $name,)+
        }

        impl ProblemKind {
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// Returns the value of the label `kind` in `cairn_problems`.
            pub fn label(self) -> &'static str {
                match self {
                    $(Self::$name => $label,)+
                }
            }

            pub fn scope(self) -> Scope {
                match self {
                    $(Self::$name => Scope::$scope,)+
                }
            }

            /// Returns the time for which the kind's alert tolerates the trouble. See [`Problem::lasting`].
            pub fn patience(self) -> Duration {
                let minutes = match self {
                    $(Self::$name => $minutes,)+
                };
                Duration::from_mins(minutes)
            }
        }
    };
}

// Each row gives the name, the label, the scope, and the patience in minutes.
problem_kinds! {
    NodeDown "node_down" Cluster 0,
    DiskDown "disk_down" Cluster 0,
    /// The disk is not there, or it cannot be read.
    DiskMissing "disk_missing" Cluster 0,
    /// The disk has failed a write or a sync, and now only serves reads.
    DiskFenced "disk_fenced" Cluster 0,
    DiskFull "disk_full" Cluster 0,
    ShardWithoutLeader "shard_without_leader" Cluster 0,
    MetadataMember "metadata_member" Cluster 0,
    BelowFullRedundancy "below_full_redundancy" Cluster 0,
    /// Places cannot leave their disks, for example in a drain.
    MovesBlocked "moves_blocked" Cluster 0,
    /// The syncs of a disk or of a metadata member take seconds.
    DiskSlow "disk_slow" Cluster 0,
    RestoreUnfinished "restore_unfinished" Cluster 0,
    /// A background job is overdue, or has no replicator to run in.
    JobOverdue "job_overdue" Cluster 0,
    /// An answer is missing, and could hide a problem.
    Unknown "unknown" Cluster 0,
    /// Too few disks take writes.
    UploadsRefused "uploads_refused" Cluster 0,
    /// A process has the cluster key only in its memory.
    ClusterKey "cluster_key" Cluster 0,
    /// Fewer disks, nodes or zones may fail than the geometry suggests.
    WeakTolerance "weak_tolerance" Other 0,
    /// A backup of the metadata has failed, was skipped, or is too old.
    BackupFailed "backup_failed" Other 0,
    TierLostObject "tier_lost_object" Other 0,
    TierUnavailable "tier_unavailable" Other 15,
    /// A replication or backup rule fails, or its changes wait for too long.
    ReplicationLate "replication_late" Other 2,
    ReplicasDiffer "replicas_differ" Other 0,
    MigrationHeld "migration_held" Other 0,
    /// A migration or its write-back fails.
    MigrationFailing "migration_failing" Other 60,
    /// The passes of a job fail, as a whole or for some buckets.
    JobFails "job_fails" Other 60,
    EventsLate "events_late" Other 6,
    EventsLost "events_lost" Other 0,
    /// A target has refused events for good, and they wait for an administrator.
    EventsSetAside "events_set_aside" Other 0,
    JournalIncomplete "journal_incomplete" Other 0,
    CertificateExpires "certificate_expires" Other 0,
    DiskNearlyFull "disk_nearly_full" Other 0,
    /// The scrub has found damage.
    DiskDamage "disk_damage" Other 0,
    MetadataDeviceFull "metadata_device_full" Other 0,
    RequestsFail "requests_fail" Other 10,
    LimitReached "limit_reached" Other 15,
    UpgradeUnfinished "upgrade_unfinished" Other 2_880,
    ClockDrifts "clock_drifts" Other 0,
    AccessLogLosesLines "access_log_loses_lines" Other 0,
    /// Another cluster with this id has used a tier, a link or the place of the backups.
    Contested "contested" Other 0,
    /// The clock has jumped ahead, so deletion by date waits.
    ClockJumped "clock_jumped" Other 0,
    /// The cluster is a copy that changes nothing outside itself.
    Rehearsal "rehearsal" Notice 0,
    TaskPanicked "task_panicked" Other 0,
    /// A data directory is on NFS, SMB or the like.
    NetworkFileSystem "network_file_system" Notice 0,
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use super::{Problem, ProblemKind, Scope};

    #[test]
    fn a_trouble_is_a_notice_until_its_alert_would_fire() {
        let scope = |seconds| Problem::lasting(ProblemKind::EventsLate, Duration::from_secs(seconds), "late").scope;
        assert_eq!([scope(0), scope(359), scope(360)], [Scope::Notice, Scope::Notice, Scope::Other]);
    }

    #[test]
    fn each_kind_has_its_own_label() {
        let labels: BTreeSet<_> = ProblemKind::ALL.iter().map(|kind| kind.label()).collect();
        assert_eq!(labels.len(), ProblemKind::ALL.len());
    }
}
