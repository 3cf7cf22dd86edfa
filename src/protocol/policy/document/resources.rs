//! Parses `Resource` and `NotResource`.

use std::collections::BTreeSet;

use cairn_types::BucketName;

use super::PolicyError;
use super::elements::{Negatable, Scalars, texts};
use super::policy::{Attached, Language};
use super::ram::RamResource;
use super::statement::Effect;
use crate::arn::{AcceptedArns, BucketRef, Extent, S3_ARN};
use crate::condition_key::{ConditionKey, Fact};
use crate::context::Keys;
use crate::pattern::{Casing, Glob, Pattern, PatternToken, Syntax};

/// The resources that a statement covers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Resources {
    pub(crate) is_negated: bool,
    patterns: Vec<ArnPattern>,
    /// A RAM policy has these in place of `patterns`.
    of_ram: Vec<RamResource>,
    /// Whether the statement could cover the bucket itself. Only meaningful in a bucket's policy.
    pub(super) may_name_bucket: bool,
    /// Whether the statement could cover objects. Only meaningful in a bucket's policy.
    pub(super) may_name_objects: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct ArnPattern {
    pattern: Pattern,
    /// Whether the bucket's name has a wildcard, as in `arn:aws:s3:::*` and `arn:aws:s3:::prod-*/secret`.
    names_many_buckets: bool,
}

impl ArnPattern {
    fn parse(arn: &str, syntax: Syntax) -> Result<Self, PolicyError> {
        let bucket = arn.splitn(6, ':').last().and_then(|resource| resource.split('/').next());
        let names_many_buckets = bucket.is_some_and(|name| name.contains(['*', '?']));
        Ok(Self { pattern: Pattern::parse(arn, syntax, Casing::Exact)?, names_many_buckets })
    }
}

impl Resources {
    /// Returns the resources of a statement in a trust policy, which covers its role without naming it.
    pub(super) fn any() -> Self {
        Self {
            is_negated: true,
            patterns: Vec::new(),
            of_ram: Vec::new(),
            may_name_bucket: false,
            may_name_objects: false,
        }
    }

    /// # Errors
    /// Fails if a value is not an ARN. In a bucket policy, also fails if an ARN refers to something outside the bucket.
    pub(super) fn parse(element: Negatable, attached: Attached<'_>, language: Language) -> Result<Self, PolicyError> {
        let Negatable { name, json, is_negated } = element;
        let syntax = Syntax { has_wildcards: true, has_variables: language.has_variables() };
        let mut resources =
            Self { is_negated, may_name_bucket: is_negated, may_name_objects: is_negated, ..Self::any() };
        for text in texts(name, json, Scalars::TextOnly)? {
            let bad = || PolicyError::Resource { text: text.clone() };
            if language == Language::Ram {
                resources.of_ram.extend(RamResource::parse(&text, attached).ok_or_else(bad)?);
                continue;
            }
            let arn = match attached {
                Attached::ToIdentity if text == "*" || text.starts_with("arn:") => text.clone(),
                Attached::ToIdentity | Attached::ToRole => return Err(bad()),
                Attached::ToBucket(bucket) => {
                    let inside = inside_bucket(&text, bucket).ok_or_else(bad)?;
                    resources.may_name_bucket |= inside.is_empty();
                    resources.may_name_objects |= !inside.is_empty();
                    format!("{S3_ARN}::{}{inside}", bucket.name)
                }
            };
            resources.patterns.push(ArnPattern::parse(&arn, syntax)?);
        }
        Ok(resources)
    }

    /// Returns whether the statement covers the resource with these ARNs. The ARNs may stand for all keys of a bucket
    /// at once. Then an `Allow` applies only if it covers every key, while a `Deny` applies if it could cover even one
    /// key. For [`Extent::Some`], it is the other way round.
    pub(crate) fn include(&self, arns: AcceptedArns<'_>, keys: &Keys<'_>, effect: Effect) -> bool {
        // An added tag `Team` beside `team` must neither lift a `Deny` nor earn an `Allow`.
        if self.has_variable(&|key| keys.is_ambiguous(key)) {
            return effect == Effect::Deny;
        }
        // `NotResource` swaps "every key" and "even one key". For example, an `Allow` with `NotResource` covers every
        // key only if its patterns match no key at all.
        let gives_rights = (effect == Effect::Allow) != self.is_negated;
        let names = |pattern: &Pattern, arn: &str| match (arns.extent, gives_rights) {
            (Extent::One, _) => pattern.matches(arn, keys),
            (Extent::Every, true) | (Extent::Some, false) => pattern.matches_all_with(arn, keys),
            (Extent::Every, false) => pattern.may_match_some_with(arn),
            (Extent::Some, true) => pattern.expanded(keys).is_some_and(|it| Glob::of(&it).matches_some_with(arn)),
        };
        let is_named_by = |ArnPattern { pattern, names_many_buckets }: &ArnPattern| {
            // `user/${aws:username}` means the caller, so it gives no right on another user of that name.
            if gives_rights
                && pattern.has_variable(&|key| key.fact() == Fact::UserName)
                && keys.is_of_namesake(arns.short)
            {
                return false;
            }
            // A pattern that takes rights away from many buckets, such as `arn:aws:s3:::*`, covers every namespace.
            let arns = if *names_many_buckets && !gives_rights { arns.in_any_namespace() } else { arns };
            arns.any(|arn| names(pattern, arn))
        };
        let is_named = self.patterns.iter().any(is_named_by)
            || self.of_ram.iter().any(|it| it.fits_owner(keys.principal, arns) && names(&it.pattern, arns.short));
        is_named != self.is_negated
    }

    pub(super) fn needs_object(&self) -> bool {
        self.has_variable(&ConditionKey::needs_object)
    }

    /// Returns a prefix for each pattern that could cover keys of `bucket`. Only for a bucket's policy.
    pub(crate) fn key_prefixes(&self, bucket: &BucketName) -> BTreeSet<String> {
        if self.is_negated {
            return BTreeSet::from([String::new()]);
        }
        let start = format!("{S3_ARN}::{bucket}/");
        let covering = self.all_patterns().filter(|pattern| pattern.may_match_some_with(&start));
        covering.map(|pattern| pattern.fixed_start().strip_prefix(&start).unwrap_or_default().to_owned()).collect()
    }

    /// Returns whether the statement could cover `bucket` itself. Only for a bucket's policy.
    pub(crate) fn may_cover_bucket(&self, bucket: &BucketName) -> bool {
        let arn = format!("{S3_ARN}::{bucket}");
        self.is_negated || self.all_patterns().any(|pattern| arn.starts_with(&pattern.fixed_start()))
    }

    /// Returns the patterns of `Resource` with the values of their variables. `NotResource` has none.
    pub(crate) fn expanded(&self, keys: &Keys<'_>) -> impl Iterator<Item = Vec<PatternToken>> {
        self.all_patterns().filter(|_| !self.is_negated).filter_map(|pattern| pattern.expanded(keys))
    }

    fn all_patterns(&self) -> impl Iterator<Item = &Pattern> {
        self.patterns.iter().map(|it| &it.pattern).chain(self.of_ram.iter().map(|resource| &resource.pattern))
    }

    pub(crate) fn has_variable(&self, test: &dyn Fn(&ConditionKey) -> bool) -> bool {
        self.patterns.iter().any(|it| it.pattern.has_variable(test))
    }
}

/// Returns the part of an ARN after the bucket's name: nothing, or `/` and a pattern of keys. Returns `None` if the ARN
/// names another bucket.
///
/// An account can have its own namespace for bucket names. The ARN's namespace must be the bucket's namespace, or
/// empty, or `*`. The wildcard is harmless, because a bucket's policy covers only its own bucket anyway.
fn inside_bucket<'t>(text: &'t str, bucket: BucketRef<'_>) -> Option<&'t str> {
    let (namespace, rest) = text.strip_prefix(S3_ARN)?.strip_prefix(':')?.split_once(':')?;
    let inside = rest.strip_prefix(bucket.name.as_str())?;
    let is_own = namespace.is_empty() || namespace == "*" || namespace == bucket.namespace;
    (is_own && (inside.is_empty() || inside.starts_with('/'))).then_some(inside)
}
