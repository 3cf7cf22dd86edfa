//! Keeps the lifecycle rules that the operator switches off at the source, as `start` advises.
//!
//! A rule is switched off if its status becomes `Disabled`, or if the source loses all its rules. Every other change is
//! an edit, which Cairn follows: a rule that was removed because it is wrong must not come back.

use bytes::Bytes;
use cairn_model::buckets::Configured;
use cairn_s3::lifecycle::{LifecycleConfiguration, LifecycleRule};
use cairn_s3::replication::Switch;

use super::translate::Translation;

pub(super) const ADVICE: &str = "the source's lifecycle rules still delete objects there, also those that clients of \
                                 Cairn want to keep. Switch them off at the source. Cairn keeps its copy of the rules";

const KEPT: &str = "rules that are switched off at the source are kept as they were read before. To drop them, put \
                    other rules on the bucket in Cairn";

/// Adds the switched-off rules of `earlier`, the last translation, to the present one.
pub(super) fn keep(translation: &mut Translation, earlier: Option<&Bytes>) {
    let (Some(configured), Some(earlier)) = (&translation.configured, earlier.and_then(read)) else { return };
    // A rule that Cairn cannot take over has not been switched off.
    if configured.document.is_none() && !translation.losses.is_empty() {
        return;
    }
    if let Some(kept) = revived(configured.document.as_ref().and_then(read), earlier) {
        translation.configured = Some(Configured::document(kept.to_stored()));
        translation.notes.push(KEPT.to_owned());
    }
}

/// Returns whether a translation of the source's rules has one that acts.
pub(super) fn has_enabled_rule(translation: &Translation) -> bool {
    let rules = translation.configured.as_ref().and_then(|configured| read(configured.document.as_ref()?));
    rules.is_some_and(|rules| rules.rules.iter().any(|rule| rule.status == Switch::Enabled))
}

fn read(stored: &Bytes) -> Option<LifecycleConfiguration> {
    LifecycleConfiguration::from_stored(stored).ok()
}

/// Returns `None` if no rule was switched off.
fn revived(present: Option<LifecycleConfiguration>, earlier: LifecycleConfiguration) -> Option<LifecycleConfiguration> {
    let Some(mut present) = present else { return Some(earlier) };
    let mut has_changed = false;
    for rule in present.rules.iter_mut().filter(|rule| rule.status != Switch::Enabled) {
        if earlier.rules.contains(&LifecycleRule { status: Switch::Enabled, ..rule.clone() }) {
            rule.status = Switch::Enabled;
            has_changed = true;
        }
    }
    has_changed.then_some(present)
}

#[cfg(test)]
mod tests {
    use super::{LifecycleConfiguration, revived};

    fn rules(rules: &[(&str, &str, u32)]) -> LifecycleConfiguration {
        let rule = |(id, status, days): &(&str, &str, u32)| {
            format!(
                "<Rule><ID>{id}</ID><Status>{status}</Status><Filter><Prefix>{id}</Prefix></Filter><Expiration><Days>\
                 {days}</Days></Expiration></Rule>"
            )
        };
        let rules: String = rules.iter().map(rule).collect();
        LifecycleConfiguration::parse(format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>").as_bytes())
            .unwrap()
    }

    #[test]
    fn a_rule_that_is_switched_off_stays_and_an_edit_is_followed() {
        let earlier = rules(&[("a", "Enabled", 1), ("b", "Enabled", 2), ("c", "Disabled", 3)]);
        let after = |present| revived(present, earlier.clone());
        assert_eq!(after(None), Some(earlier.clone()));
        let disabled = rules(&[("a", "Disabled", 1), ("b", "Enabled", 2), ("c", "Disabled", 3)]);
        assert_eq!(after(Some(disabled)), Some(earlier.clone()));
        assert_eq!(after(Some(rules(&[("b", "Enabled", 2)]))), None);
        assert_eq!(after(Some(rules(&[("a", "Disabled", 9)]))), None);
    }
}
