//! Notification rules: which events of a bucket go to which targets.

mod event;
mod rule;
mod stored;
#[cfg(test)]
mod tests;
mod xml;

pub use event::{Event, EventFilter, EventSet};
pub use rule::{DestinationKind, NotificationRule};
pub use stored::{DOCUMENT, DatedRule, NotificationRules};
pub use xml::{parse_rules, rules_xml};
