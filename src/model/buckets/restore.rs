//! The options of a migration that brings objects back from a backup (`docs/operate/restore-from-s3.md`).

use cairn_s3::lock::{DefaultRetention, RetentionPeriod};
use cairn_types::UnixMillis;
use cairn_types::record::record;
use cairn_types::s3::{Retention, RetentionMode};

/// A default retention begins when the server stores the object, and a listing can show the start of a long upload.
const RETENTION_START_DOUBT_MILLIS: u64 = 3_600_000;

record! {
    /// Makes a migration a *restore*: it copies no setting, removes nothing, and clients never read from its source.
    pub struct Restore {
        /// Leaves out the versions whose originals were written later.
        1 => pub until: Option<UnixMillis>,
        /// Leaves out the backup's keys below the target's prefix. A rule sends the restored objects there, and they
        /// would be restored again without end.
        2 => pub skips_target: bool,
        /// The default retention of the backup's bucket, unless the target has the same.
        3 => pub backup_retention: Option<BackupRetention>,
    }
}

record! {
    /// Only one of `days` and `years` is set.
    pub struct BackupRetention {
        1 => pub is_compliance: bool,
        2 => pub days: u32,
        3 => pub years: u32,
    }
}

impl BackupRetention {
    pub fn of(default: DefaultRetention) -> Self {
        let mode = Self { is_compliance: default.mode == RetentionMode::Compliance, ..Self::default() };
        match default.period {
            RetentionPeriod::Days(days) => Self { days, ..mode },
            RetentionPeriod::Years(years) => Self { years, ..mode },
        }
    }

    /// Returns whether an object that the backup stored at the time `stored` has got `retention` by this default.
    pub fn explains(&self, retention: Retention, stored: UnixMillis) -> bool {
        let mode = if self.is_compliance { RetentionMode::Compliance } else { RetentionMode::Governance };
        // Some servers count calendar years, and others 365 days.
        let periods = match self.years {
            0 => [RetentionPeriod::Days(self.days); 2],
            years => [RetentionPeriod::Years(years), RetentionPeriod::Days(years.saturating_mul(365))],
        };
        let mut ends = periods.into_iter().map(|period| DefaultRetention { mode, period }.starting_at(stored).until);
        retention.mode == mode && ends.any(|end| end.0.abs_diff(retention.until.0) <= RETENTION_START_DOUBT_MILLIS)
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;

    use super::{BackupRetention, DefaultRetention, Restore, Retention, RetentionMode, RetentionPeriod, UnixMillis};

    const DAY: u64 = 86_400_000;

    fn seven_years() -> BackupRetention {
        BackupRetention::of(DefaultRetention { mode: RetentionMode::Compliance, period: RetentionPeriod::Years(7) })
    }

    #[test]
    fn only_the_defaults_own_mode_and_end_count_as_the_backups_retention() {
        for (mode, days, expected) in [
            (RetentionMode::Compliance, 2_557, true),
            (RetentionMode::Compliance, 2_555, true),
            (RetentionMode::Compliance, 2_558, false),
            (RetentionMode::Compliance, 30, false),
            (RetentionMode::Governance, 2_557, false),
        ] {
            let retention = Retention { mode, until: UnixMillis(days * DAY) };
            assert_eq!(seven_years().explains(retention, UnixMillis(900)), expected, "{mode:?} {days}");
        }
    }

    #[test]
    fn the_options_keep_their_bytes() {
        let restore = Restore {
            until: Some(UnixMillis(9)),
            skips_target: true,
            backup_retention: Some(seven_years()),
            ..Restore::default()
        };
        assert_eq!(Restore::decode(restore.encode()).unwrap(), restore);
        assert_eq!(format!("{:x}", restore.encode()), "080910011a0408011807");
    }
}
