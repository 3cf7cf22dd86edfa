//! Reads the settings of a tier's bucket, and looks for those that would harm the tier's objects.

use cairn_remotes::xml::Element;
use cairn_remotes::{RemoteSetting, printable};
use cairn_runtime::boxed;
use futures::future;

use super::tier::Tier;
use crate::limits::PROBE_STEP_MAX;

/// Classes that most servers read only after a restore, which a tier never asks for.
const OFFLINE_CLASSES: [&str; 5] = ["GLACIER", "DEEP_ARCHIVE", "Archive", "ColdArchive", "DeepColdArchive"];

/// The findings about a bucket, as sentences for the operator.
#[derive(Default, Debug)]
pub struct BucketReview {
    /// Settings that make the bucket unfit for a tier.
    pub faults: Vec<String>,
    /// Settings that may do harm, or that could not be read.
    pub warnings: Vec<String>,
}

impl Tier {
    /// Reads the bucket's lifecycle rules and its object lock. Changes nothing.
    #[boxed]
    pub async fn review_bucket(&self) -> BucketReview {
        let rules = self.setting(RemoteSetting::Lifecycle);
        let lock = self.setting(RemoteSetting::ObjectLock);
        let (rules, lock) = future::join(rules, lock).await;
        let mut review = BucketReview::default();
        match rules {
            Ok(rules) => review.judge_rules(&rules, &self.folder),
            Err(reason) => review.warnings.push(format!(
                "cannot read the bucket's lifecycle rules ({reason}): make sure that none expires objects, or allow \
                 s3:GetLifecycleConfiguration"
            )),
        }
        match lock {
            Ok(lock) => review.judge_lock(&lock),
            Err(reason) => review.warnings.push(format!(
                "cannot read the bucket's object lock ({reason}): make sure that it has no default retention, or \
                 allow s3:GetBucketObjectLockConfiguration"
            )),
        }
        review
    }

    /// Returns an empty element if the bucket lacks the setting.
    async fn setting(&self, setting: RemoteSetting) -> Result<Element, String> {
        let server = self.server().map_err(|error| error.to_string())?;
        match self.parts.context.clock.within(PROBE_STEP_MAX, server.setting(setting)).await {
            Ok(Err(error)) if error.is_unset() => Ok(Element::default()),
            Ok(read) => read.map_err(|error| error.to_string()),
            Err(_) => Err("the server does not answer".to_owned()),
        }
    }
}

impl BucketReview {
    fn judge_rules(&mut self, configuration: &Element, folder: &str) {
        let rules = configuration.children.iter().filter(|child| child.name == "Rule");
        for (number, rule) in (1..).zip(rules).filter(|(_, rule)| may_cover(rule, folder)) {
            let name = rule.value("ID").map_or_else(|| format!("{number}"), |id| format!("'{}'", printable(id)));
            let mut transitions = rule.children.iter().filter(|child| child.name == "Transition");
            if expires(rule) {
                self.faults.push(format!(
                    "the bucket's lifecycle rule {name} deletes the tier's objects, which are the only copies: remove \
                     the rule, or limit it to a prefix outside of {folder}"
                ));
            } else if deletes_at_google(rule) {
                self.warnings.push(format!(
                    "the bucket's lifecycle rule {name} deletes objects: make sure that it spares {folder}"
                ));
            } else if transitions.any(|step| OFFLINE_CLASSES.contains(&step.exact("StorageClass").trim())) {
                self.warnings.push(format!(
                    "the bucket's lifecycle rule {name} archives the tier's objects: Cairn cannot read an object that \
                     needs a restore on that server"
                ));
            }
        }
    }

    fn judge_lock(&mut self, configuration: &Element) {
        if configuration.child("Rule").is_some_and(|rule| rule.child("DefaultRetention").is_some()) {
            let fault = "the bucket's object lock has a default retention, so nothing could be deleted: remove it";
            self.faults.push(fault.to_owned());
        }
    }
}

/// Returns whether a rule is in force for some objects in `folder`. They have any size, and no tags.
fn may_cover(rule: &Element, folder: &str) -> bool {
    let filter = rule.child("Filter");
    let mut places = [Some(rule), filter, filter.and_then(|filter| filter.child("And"))].into_iter().flatten();
    let admits = |place: &Element| {
        let prefix = place.exact("Prefix");
        let needs_tag = place.child("Tag").is_some_and(|tag| tag.value("Key").is_some());
        !needs_tag && (folder.starts_with(prefix) || prefix.starts_with(folder))
    };
    rule.value("Status") != Some("Disabled") && places.all(admits)
}

/// Returns whether a rule surely deletes live objects when they are old enough.
fn expires(rule: &Element) -> bool {
    let has_time = |action: &Element| ["Days", "Date", "CreatedBeforeDate"].iter().any(|at| action.value(at).is_some());
    let holds_in_time = |condition: &Element| match condition.name.as_str() {
        "Age" | "CreatedBefore" => true,
        name => name == "IsLive" && condition.text.trim() == "true",
    };
    rule.child("Expiration").is_some_and(has_time)
        || deletes_at_google(rule) && rule.items("Condition").iter().all(holds_in_time)
}

/// Returns whether a rule in Google's format can delete live objects.
fn deletes_at_google(rule: &Element) -> bool {
    let spares_live = rule.child("Condition").is_some_and(|condition| condition.value("IsLive") == Some("false"));
    rule.child("Action").is_some_and(|action| action.child("Delete").is_some()) && !spares_live
}

#[cfg(test)]
mod tests {
    use cairn_remotes::xml::Element;

    use super::BucketReview;

    /// Returns the numbers of faults and of warnings.
    fn judged(rule: &str) -> [usize; 2] {
        let mut review = BucketReview::default();
        review.judge_rules(&Element::parse(&format!("<L><Rule>{rule}</Rule></L>")).unwrap(), "c1/cold/");
        [review.faults.len(), review.warnings.len()]
    }

    #[test]
    fn an_expiration_is_a_fault_only_if_it_can_reach_the_tiers_objects() {
        for (scope, faults) in [
            ("", 1),
            ("<Filter/>", 1),
            ("<Prefix>c1/</Prefix>", 1),
            ("<Filter><Prefix>c1/cold/0</Prefix></Filter>", 1),
            ("<Filter><And><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></And></Filter>", 1),
            ("<Filter><And><Prefix>c1/colder/</Prefix></And></Filter>", 0),
            ("<Prefix>logs/</Prefix>", 0),
            ("<Filter><Tag><Key>a</Key></Tag></Filter>", 0),
            ("<Status>Disabled</Status>", 0),
        ] {
            assert_eq!(judged(&format!("{scope}<Expiration><Days>1</Days></Expiration>")), [faults, 0], "{scope}");
        }
    }

    #[test]
    fn tidying_rules_pass_and_doubtful_ones_give_a_warning() {
        for (rule, expected) in [
            ("<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>", [0, 0]),
            ("<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>", [0, 0]),
            ("<Transition><StorageClass>GLACIER_IR</StorageClass></Transition>", [0, 0]),
            ("<Transition><StorageClass>GLACIER</StorageClass></Transition>", [0, 1]),
            ("<Action><Delete/></Action><Condition><Age>30</Age></Condition>", [1, 0]),
            ("<Action><Delete/></Action><Condition><Age>30</Age><IsLive>false</IsLive></Condition>", [0, 0]),
            ("<Action><Delete/></Action><Condition><MatchesSuffix>.log</MatchesSuffix></Condition>", [0, 1]),
        ] {
            assert_eq!(judged(rule), expected, "{rule}");
        }
    }
}
