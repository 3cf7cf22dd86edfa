//! Finds the buckets and folders that `Allow` statements name, so that a user can be led to them.
//!
//! These are only candidates: a `Deny` or a ceiling can take each of them away. Ask [`super::decide`] about each.

use std::collections::BTreeSet;

use super::Question;
use super::sides::Evaluation;
use crate::action::ActionScope;
use crate::arn::S3_ARN;
use crate::condition::{Comparison, Test};
use crate::condition_key::Fact;
use crate::document::{AccessRequest, Statement};
use crate::pattern::{Glob, PatternToken};

/// The buckets on which the caller's own policies allow an action.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct NamedBuckets {
    /// `NAME` or `NAMESPACE:NAME`.
    pub names: BTreeSet<String>,
    /// Whether a wildcard could stand for further buckets.
    pub has_wildcard: bool,
}

/// Returns the buckets that the caller's policies name for the question's action. Ask about the caller's own account.
pub fn named_buckets(question: &Question<'_>) -> NamedBuckets {
    let mut found = NamedBuckets::default();
    Evaluation::new(question).for_each_allow(&mut |statement, request| {
        found.has_wildcard |= statement.resources.is_negated;
        for tokens in statement.resources.expanded(&request.keys) {
            if tokens.contains(&PatternToken::Char('/')) {
                continue;
            }
            let glob = Glob::of(&tokens);
            match glob.as_fixed() {
                Some(arn) => found.names.extend(bucket_of(arn)),
                None => found.has_wildcard |= glob.matches_some_with(S3_ARN),
            }
        }
    });
    found
}

fn bucket_of(arn: &str) -> Option<String> {
    let name = arn.strip_prefix(S3_ARN)?.strip_prefix(':')?;
    Some(name.strip_prefix(':').unwrap_or(name).to_owned())
}

/// Returns the beginnings of keys for which a policy allows the question's action in its bucket. For a listing, these
/// are the values of `s3:prefix`. A grant to anybody names nothing, because its prefix may be a secret.
pub fn named_prefixes(question: &Question<'_>) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    Evaluation::new(question).for_each_allow(&mut |statement, request| {
        if statement.is_for_anybody() {
            return;
        }
        if question.action.scope() == ActionScope::Bucket {
            found.extend(listed_prefixes(statement, request));
        } else {
            found.extend(key_prefixes(statement, request));
        }
    });
    found
}

fn listed_prefixes(statement: &Statement, request: &AccessRequest<'_>) -> Vec<String> {
    if !statement.resources.include(request.arns, &request.keys, statement.effect) {
        return Vec::new();
    }
    let conditions = statement.conditions.iter().filter(|condition| condition.key.fact() == Fact::Prefix);
    let patterns = conditions.flat_map(|condition| match &condition.test {
        Test::Compare { comparison: Comparison::Patterns(_, patterns), .. } => patterns.as_slice(),
        Test::Compare { .. } | Test::Null(_) => &[],
    });
    patterns.filter_map(|pattern| Some(Glob::of(&pattern.expanded(&request.keys)?).fixed_start())).collect()
}

/// Reads `prod-*/home/*` as its author means it: the folder `home/` in each bucket that matches `prod-*`.
fn key_prefixes(statement: &Statement, request: &AccessRequest<'_>) -> Vec<String> {
    if statement.resources.is_negated {
        return vec![String::new()];
    }
    let prefix_in = |tokens: Vec<PatternToken>| match tokens.iter().position(|it| *it == PatternToken::Char('/')) {
        Some(slash) => {
            let bucket = Glob::of(&tokens[..slash]);
            request.arns.any(|arn| bucket.matches(arn)).then(|| Glob::of(&tokens[slash + 1..]).fixed_start())
        }
        None => {
            let whole = Glob::of(&tokens);
            request.arns.any(|arn| whole.matches(&format!("{arn}/"))).then(String::new)
        }
    };
    statement.resources.expanded(&request.keys).filter_map(prefix_in).collect()
}
