//! Compares the values of a request with the values of a policy. The policy's values are parsed once, in advance.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::decimal::Decimal;
use super::instant::Instant;
use super::network::{Network, address_of};
use super::operator::{Operator, Order, Subject};
use crate::condition_key::ConditionKey;
use crate::context::{Keys, Value};
use crate::document::PolicyError;
use crate::pattern::{Casing, Pattern, PatternToken, Piece, Syntax, pieces_of};

/// The values that a condition lists in the policy. It is enough if a request's value matches one of them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Comparison {
    Patterns(Casing, Vec<Pattern>),
    Arns(Vec<ArnPattern>),
    Numbers(Order, Vec<Decimal>),
    Dates(Order, Vec<Instant>),
    Bools(Vec<bool>),
    Binaries(Vec<Vec<u8>>),
    Networks(Vec<Network>),
}

impl Comparison {
    pub(super) fn new(operator: &Operator, values: &[String], has_variables: bool) -> Result<Self, PolicyError> {
        let reader = ValueReader { operator, values };
        let patterns = |has_wildcards, casing| {
            let syntax = Syntax { has_wildcards, has_variables };
            values
                .iter()
                .map(|value| Pattern::parse(value, syntax, casing))
                .collect::<Result<_, _>>()
                .map(|patterns| Self::Patterns(casing, patterns))
        };
        match operator.subject {
            Subject::Text => patterns(false, Casing::Exact),
            Subject::TextOfAnyCase => patterns(false, Casing::Folded),
            Subject::TextLike => patterns(true, Casing::Exact),
            Subject::Arn => {
                let pattern =
                    |value: &String| ArnPattern::parse(value, has_variables)?.ok_or_else(|| reader.bad(value));
                values.iter().map(pattern).collect::<Result<_, _>>().map(Self::Arns)
            }
            Subject::Number(order) => reader.read(Decimal::parse).map(|numbers| Self::Numbers(order, numbers)),
            Subject::Date(order) => reader.read(Instant::parse).map(|dates| Self::Dates(order, dates)),
            Subject::Bool | Subject::Null => reader.read(parse_bool).map(Self::Bools),
            Subject::Binary => reader.read(|value| STANDARD.decode(value).ok()).map(Self::Binaries),
            Subject::Address => reader.read(Network::parse).map(Self::Networks),
        }
    }

    /// Returns whether `value` matches any of the policy's values. A value of the wrong type matches none.
    pub(super) fn matches(&self, value: &Value<'_>, keys: &Keys<'_>) -> bool {
        match self {
            Self::Patterns(casing, patterns) => {
                let text = value.text();
                let text = casing.of(&text);
                patterns.iter().any(|pattern| pattern.matches(&text, keys))
            }
            Self::Arns(arns) => {
                let text = value.text();
                arns.iter().any(|arn| arn.matches(&text, keys))
            }
            Self::Numbers(order, numbers) => Decimal::parse(&value.text())
                .is_some_and(|found| numbers.iter().any(|number| order.holds(found.cmp(number)))),
            Self::Dates(order, dates) => {
                Instant::of(value).is_some_and(|found| dates.iter().any(|date| order.holds(found.cmp(date))))
            }
            Self::Bools(truths) => parse_bool(&value.text()).is_some_and(|found| truths.contains(&found)),
            Self::Binaries(binaries) => binaries.iter().any(|binary| *binary == value.text().as_bytes()),
            Self::Networks(networks) => {
                address_of(value).is_some_and(|address| networks.iter().any(|network| network.contains(address)))
            }
        }
    }

    /// Returns whether one of the policy's values has a variable for whose condition key `test` holds.
    pub(super) fn has_variable(&self, test: &dyn Fn(&ConditionKey) -> bool) -> bool {
        match self {
            Self::Patterns(_, patterns) => patterns.iter().any(|pattern| pattern.has_variable(test)),
            Self::Arns(arns) => arns.iter().flat_map(|arn| &arn.parts).any(|part| part.has_variable(test)),
            Self::Numbers(..) | Self::Dates(..) | Self::Bools(_) | Self::Binaries(_) | Self::Networks(_) => false,
        }
    }
}

/// Parses the values of a policy one by one.
struct ValueReader<'a> {
    operator: &'a Operator,
    values: &'a [String],
}

impl ValueReader<'_> {
    fn read<T>(&self, read: impl Fn(&str) -> Option<T>) -> Result<Vec<T>, PolicyError> {
        self.values.iter().map(|value| read(value).ok_or_else(|| self.bad(value))).collect()
    }

    fn bad(&self, value: &str) -> PolicyError {
        PolicyError::ConditionValue { operator: self.operator.to_string(), text: value.to_owned() }
    }
}

fn parse_bool(text: &str) -> Option<bool> {
    match () {
        () if text.eq_ignore_ascii_case("true") => Some(true),
        () if text.eq_ignore_ascii_case("false") => Some(false),
        () => None,
    }
}

/// An ARN has the parts `arn:partition:service:region:account:resource`.
const PARTS: usize = 6;

/// An ARN with wildcards. A wildcard matches only within one part. `ArnEquals` and `ArnLike` mean the same.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ArnPattern {
    parts: Vec<Pattern>,
}

impl ArnPattern {
    /// Returns `None` if `text` is not an ARN.
    pub(super) fn parse(text: &str, has_variables: bool) -> Result<Option<Self>, PolicyError> {
        let mut parts = vec![Vec::new()];
        for piece in pieces_of(text, Syntax { has_wildcards: true, has_variables })? {
            let is_full = parts.len() == PARTS;
            match (piece, parts.last_mut()) {
                (Piece::Token(PatternToken::Char(':')), _) if !is_full => parts.push(Vec::new()),
                (piece, Some(part)) => part.push(piece),
                (_, None) => {}
            }
        }
        let is_arn = parts.len() == PARTS;
        let parts = parts.into_iter().map(|part| Pattern::new(part, Casing::Exact)).collect::<Vec<_>>();
        Ok((is_arn && parts[0].as_fixed() == Some("arn")).then_some(Self { parts }))
    }

    pub(super) fn matches(&self, text: &str, keys: &Keys<'_>) -> bool {
        let found = text.splitn(PARTS, ':').collect::<Vec<_>>();
        found.len() == PARTS && self.parts.iter().zip(found).all(|(part, text)| part.matches(text, keys))
    }

    /// Returns whether the pattern matches exactly one ARN, which is the same for every request.
    pub(crate) fn is_fixed(&self) -> bool {
        self.parts.iter().all(|part| part.as_fixed().is_some())
    }
}
