//! Copies the quota of the source's bucket. It starts at `finish`, so that it cannot block the copy.

use cairn_catalog::rows::Quota;
use cairn_model::Model;
use cairn_model::buckets::{Bucket, Migration, QualifiedName};
use cairn_model::quota::set_bucket_quota;
use cairn_remotes::RemoteQuota;

use super::memory::Memory;
use super::{Setting, SettingResult, Settings, SourceSettings};
use crate::ProofError;
use crate::buckets::name_of;
use crate::verify::Reservation;

const NAME: &str = "quota";

const SET_IT: &str = "set one with `cairn admin quota set`";

const UNREAD: &str = "the source does not show its quota to the remote's key. If it has one, set that in Cairn with \
                      `cairn admin quota set`";

/// The facts that decide about the source's quota.
#[derive(Clone, Copy, Default)]
struct Target {
    /// Whether the two buckets hold different keys, because of a prefix or of earlier objects.
    has_other_keys: bool,
    is_finished: bool,
    /// Whether the source's bound may be switched off, or shared with other buckets, as Ceph's can be.
    is_uncertain: bool,
}

/// Adds the result for the source's quota to `settings`, and notes in `memory` the quota that waits for `finish`.
pub(super) fn assess(
    source: &SourceSettings,
    bucket: &Bucket,
    migration: &Migration,
    memory: &mut Memory,
    settings: &mut Settings,
) {
    let Some(found) = &source.quota else { return };
    let has_prefix = !migration.prefix.is_empty() || !migration.source_prefix.is_empty();
    let target = Target {
        has_other_keys: has_prefix || memory.had_objects,
        is_finished: memory.is_finished,
        is_uncertain: !source.has_minio_quota,
    };
    if let Some((result, detail)) = judge(found, &Quota::of_bucket(&bucket.settings), target, &mut memory.waiting_quota)
    {
        let setting = Setting::named(NAME, result, &detail);
        settings.reservations.extend(reservation(&setting));
        settings.list.push(setting);
    } else if matches!(found, RemoteQuota::Unreadable(_)) {
        settings.reservations.push(Reservation::new(NAME, UNREAD));
        settings.advice.push(UNREAD);
    }
}

fn judge(
    found: &RemoteQuota,
    here: &Quota,
    target: Target,
    waiting: &mut Option<Quota>,
) -> Option<(SettingResult, String)> {
    let is_last_read = matches!(found, RemoteQuota::Unreadable(_));
    let source = match (found, waiting.take()) {
        (RemoteQuota::Limited { bytes, objects }, _) => Quota { bytes: *bytes, objects: *objects, ..Quota::default() },
        (RemoteQuota::Unreadable(_), Some(last_read)) => last_read,
        (RemoteQuota::Unreadable(_) | RemoteQuota::Unlimited | RemoteQuota::NotOffered, _) => return None,
    };
    let bounds = [(source.bytes, "bytes"), (source.objects, "versions")];
    let bounds: Vec<_> = bounds.iter().filter_map(|(bound, unit)| Some(format!("{} {unit}", (*bound)?))).collect();
    let bounds = bounds.join(" and ");
    Some(if *here == source {
        (SettingResult::Equal, bounds)
    } else if *here != Quota::default() {
        (SettingResult::SetInCairn, format!("it stays, and the source has {bounds}"))
    } else if target.has_other_keys {
        (SettingResult::NotCopied, format!("the source's bound of {bounds} is for other keys: {SET_IT}"))
    } else if target.is_uncertain && !is_last_read {
        (SettingResult::NotCopied, format!("the source names a bound of {bounds}. If that is in force, {SET_IT}"))
    } else if target.is_finished {
        (SettingResult::NotCopied, format!("the source has {bounds}: {SET_IT}"))
    } else {
        *waiting = Some(source);
        (SettingResult::AtFinish, bounds)
    })
}

/// Returns what the operator must know about the quota after `finish`.
fn reservation(setting: &Setting) -> Option<Reservation> {
    let text = match setting.result {
        SettingResult::AtFinish => {
            format!("from `finish` on, writes beyond the source's quota of {} are refused", setting.detail)
        }
        SettingResult::NotCopied => format!("the {setting}"),
        _ => return None,
    };
    Some(Reservation::new(NAME, text))
}

/// Gives the bucket the quota that has waited, unless the operator has set one. Returns whether the bucket has changed.
pub(super) async fn start(model: &Model, bucket: &Bucket, memory: &Memory) -> Result<bool, ProofError> {
    let is_open = !memory.is_finished && Quota::of_bucket(&bucket.settings) == Quota::default();
    let Some(waiting) = memory.waiting_quota.clone().filter(|_| is_open) else { return Ok(false) };
    let name = QualifiedName::parse(&name_of(bucket)).expect("a stored bucket has a valid name");
    let fill = move |quota: &mut Quota| {
        if *quota == Quota::default() {
            quota.clone_from(&waiting);
        }
    };
    let stored = set_bucket_quota(model, &name, &fill).await;
    stored.map(|()| true).map_err(|error| ProofError(format!("cannot set the source's quota: {error}")))
}

#[cfg(test)]
mod tests {
    use super::{Quota, RemoteQuota, SettingResult, Target, judge};

    #[test]
    fn a_quota_waits_only_for_a_whole_bucket_that_has_none() {
        let of = |bytes| Quota { bytes, ..Quota::default() };
        let limited = RemoteQuota::Limited { bytes: Some(7), objects: None };
        let unreadable = RemoteQuota::Unreadable(String::new());
        let result = |found: &RemoteQuota, here, target, mut waiting| {
            (judge(found, &of(here), target, &mut waiting).map(|(result, _)| result), waiting)
        };
        let plain = Target::default();
        let waits = (Some(SettingResult::AtFinish), Some(of(Some(7))));
        assert_eq!(result(&limited, None, plain, None), waits);
        assert_eq!(result(&unreadable, None, plain, Some(of(Some(7)))), waits);
        assert_eq!(result(&RemoteQuota::Unlimited, None, plain, Some(of(Some(7)))), (None, None));
        assert_eq!(result(&limited, Some(7), plain, None), (Some(SettingResult::Equal), None));
        assert_eq!(result(&limited, Some(9), plain, None), (Some(SettingResult::SetInCairn), None));
        let not_copied = (Some(SettingResult::NotCopied), None);
        assert_eq!(result(&unreadable, None, plain, None), (None, None));
        assert_eq!(result(&limited, None, Target { is_uncertain: true, ..plain }, None), not_copied);
        assert_eq!(result(&limited, None, Target { has_other_keys: true, ..plain }, None), not_copied);
        assert_eq!(result(&limited, None, Target { is_finished: true, ..plain }, None), not_copied);
    }
}
