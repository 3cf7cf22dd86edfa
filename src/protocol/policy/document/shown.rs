//! Renders a stored policy from its unique ids, and takes a rendered policy back.
//!
//! # Invariants
//! A shown ARN belongs to the holder that the policy means, or to nobody. So saving a shown policy again never gives
//! the holder's place to a namesake. A stored text has ARNs only, never ids, so that every release can read it.

use std::collections::{BTreeMap, BTreeSet};

use super::mentions::{Mention, mentions, replace_mentions};
use super::{ArnForm, KeptPolicy, KeptUser, NamedHolder};
use crate::is_strict_id;

/// The facts about one ARN in a stored policy.
#[derive(Clone, Default, Debug)]
pub struct NameToday {
    /// The unique id of the user or role that has the ARN today.
    pub holder_id: Option<String>,
    /// The present ARN of the user whose id is stored, if that user was renamed.
    pub new_arn: Option<String>,
    /// For an ARN without a stored id: the id of the deleted role that had the name when the upgrade was finished.
    pub former_id: Option<String>,
}

impl KeptPolicy {
    /// Returns the users and roles that the text names, each ARN once.
    pub fn named_holders(&self) -> Vec<NamedHolder> {
        let mut seen = BTreeSet::new();
        let named = mentions(&self.text).into_iter().filter_map(|mention| NamedHolder::parse(&mention.text));
        named.filter(|named| seen.insert(named.arn.clone())).collect()
    }

    /// Returns the text for clients. `today` has an entry for each ARN of [`Self::named_holders`].
    pub fn shown(&self, today: &BTreeMap<String, NameToday>) -> String {
        replace_mentions(&self.text, |mention| {
            let named = NamedHolder::parse(&mention.text)?;
            self.new_text(mention, &named, today.get(&named.arn)?)
        })
    }

    fn new_text(&self, mention: &Mention, named: &NamedHolder, today: &NameToday) -> Option<String> {
        let holder_id = today.holder_id.as_deref();
        let Some(id) = self.id_of(&named.arn) else {
            let matches_by_name = mention.is_denied || holder_id.is_some_and(|id| !is_strict_id(id));
            if named.form != ArnForm::User && matches_by_name {
                return None;
            }
            return Some(named.by_id(today.former_id.as_deref().or_else(|| holder_id.map(|_| id_of_nobody(named)))?));
        };
        if holder_id == Some(id) {
            return None;
        }
        // The start of the old text stays, because it can be in the spelling of RAM.
        let renamed = today.new_arn.as_ref().and_then(|arn| {
            let start = mention.text.split_once('/')?.0;
            Some(format!("{start}/{}", arn.split_once('/')?.1))
        });
        Some(renamed.unwrap_or_else(|| named.by_id(id)))
    }

    /// Begins the policy that replaces `self`. Each id that [`Self::shown`] can give becomes an ARN again, and keeps
    /// its meaning. The caller looks up the other ARNs. Any other id stays, so that the text does not compile.
    pub fn successor(&self, document: &str, today: &BTreeMap<String, NameToday>) -> Self {
        let mut known = BTreeMap::new();
        for named in self.named_holders() {
            let former_id = today.get(&named.arn).and_then(|today| today.former_id.as_deref());
            let id = self.id_of(&named.arn).or(former_id).unwrap_or_else(|| id_of_nobody(&named)).to_owned();
            known.insert(named.by_id(&id), (named, id));
        }
        let mut next = Self { text: document.to_owned(), users: Vec::new() };
        let taken: BTreeSet<_> = next.named_holders().into_iter().map(|named| named.arn).collect();
        next.text = replace_mentions(document, |mention| {
            let (named, id) = known.get(&mention.text)?;
            let arn = if taken.contains(&named.arn) { named.spare_arn(id) } else { named.arn.clone() };
            if next.users.iter().all(|user| user.arn != arn) {
                next.users.push(KeptUser { arn: arn.clone(), user_id: id.clone() });
            }
            Some(arn)
        });
        next
    }
}

/// Returns the id to show for an ARN that had no holder when it was bound, and that a later holder has taken.
fn id_of_nobody(named: &NamedHolder) -> &'static str {
    if named.form == ArnForm::User { "AIDA00000000000000000" } else { "AROA00000000000000000" }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::{KeptPolicy, KeptUser, NameToday};

    const ANN: &str = "arn:aws:iam::222222222222:user/ann";
    const ROLE: &str = "arn:aws:iam::222222222222:role/r";

    fn text(effect: &str, principals: &[&str]) -> String {
        serde_json::json!({"Statement": {"Effect": effect, "Principal": {"AWS": principals}}}).to_string()
    }

    fn kept(text: String, ids: &[(&str, &str)]) -> KeptPolicy {
        let users = ids.iter().map(|(arn, id)| KeptUser { arn: (*arn).to_owned(), user_id: (*id).to_owned() });
        KeptPolicy { text, users: users.collect() }
    }

    fn held_by(id: &str) -> NameToday {
        NameToday { holder_id: Some(id.to_owned()), ..NameToday::default() }
    }

    #[test]
    fn a_user_is_shown_by_its_present_arn_or_else_by_its_id() {
        let policy = kept(text("Deny", &[ANN, "acs:ram::222222222222:user/ann"]), &[(ANN, "AIDA1")]);
        let shown = |today| policy.shown(&[(ANN.to_owned(), today)].into());
        assert_eq!(shown(held_by("AIDA1")), policy.text);
        assert_eq!(shown(held_by("AIDA2")), text("Deny", &["AIDA1", "AIDA1"]));
        let renamed = NameToday { new_arn: Some(ANN.replace("ann", "a/bea")), ..held_by("AIDA2") };
        assert_eq!(shown(renamed), policy.text.replace("/ann", "/a/bea"));
    }

    #[test]
    fn a_role_without_an_id_is_shown_by_its_arn_only_where_the_arn_matches_its_holder_or_nobody() {
        let deleted = NameToday { former_id: Some("AROA1".to_owned()), ..NameToday::default() };
        for (effect, today, expected) in [
            ("Allow", held_by("AROA1"), ROLE),
            ("Allow", NameToday::default(), ROLE),
            ("Allow", held_by("AROA9Z1"), "AROA00000000000000000"),
            ("Allow", deleted.clone(), "AROA1"),
            ("Deny", held_by("AROA9Z1"), ROLE),
            ("Deny", deleted, ROLE),
        ] {
            let shown = kept(text(effect, &[ROLE]), &[]).shown(&[(ROLE.to_owned(), today)].into());
            assert_eq!(shown, text(effect, &[expected]));
        }
    }

    #[test]
    fn a_shown_id_keeps_its_meaning_also_beside_a_namesake() {
        let session = "arn:aws:sts::222222222222:assumed-role/r/s";
        let policy = kept(text("Allow", &[ANN, session]), &[(ANN, "AIDA1"), (session, "AROA1")]);
        let next = |principals: &[&str]| policy.successor(&text("Allow", principals), &BTreeMap::new());
        assert_eq!(next(&["AIDA1", "AROA1:s"]), policy);
        let spare = ANN.replace("ann", "#AIDA1");
        assert_eq!(next(&["AIDA1", ANN]), kept(text("Allow", &[&spare, ANN]), &[(&spare, "AIDA1")]));
        assert_eq!(next(&["AIDA2"]), kept(text("Allow", &["AIDA2"]), &[]));
    }
}
