//! Turns keys that end in any order into a cursor.
//!
//! # Invariants
//! A cursor never passes a key that is neither done nor counted as set aside. Finished neighbours are summed up, so the
//! memory stays flat while one large key holds the cursor back.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_imports::progress::{Amount, Findings};
use cairn_types::planted::Bug;

use crate::progress::add_findings;
use crate::verify::Tally;

/// The result of some neighbouring keys.
#[derive(Default)]
pub(super) struct Stretch {
    /// The last of the local keys.
    pub(super) last: Option<Bytes>,
    pub(super) walked: Amount,
    pub(super) findings: Findings,
    pub(super) tally: Tally,
    pub(super) lines: Vec<u8>,
}

impl Stretch {
    fn append(&mut self, mut later: Self) {
        self.last = self.last.take().max(later.last);
        self.walked = self.walked.plus(later.walked);
        add_findings(&mut self.findings, later.findings);
        self.tally.add(&later.tally);
        self.lines.append(&mut later.lines);
    }
}

/// The work of a range since its last stored cursor.
#[derive(Default)]
pub(super) struct Window {
    /// The keys before the first key in flight.
    passed: Stretch,
    /// Each key in flight, with the finished keys between it and the next one.
    in_flight: BTreeMap<Bytes, Stretch>,
    line_bytes: usize,
    /// These counts do not wait for the cursor, because a second walk would not count them again.
    pub(super) copied: Amount,
    pub(super) removed_versions: u64,
    pub(super) removed_keys: u64,
}

impl Window {
    /// Holds the cursor back before `key`, which is greater than all keys so far.
    pub(super) fn begin(&mut self, key: Bytes) {
        if !Bug::CursorPassesUncopiedKey.is_planted() {
            self.in_flight.insert(key, Stretch::default());
        }
    }

    /// Adds the result of a key. A key without work needs no `begin`.
    pub(super) fn end(&mut self, key: Bytes, mut result: Stretch) {
        self.line_bytes += result.lines.len();
        result.last = Some(key.clone());
        if let Some(behind) = self.in_flight.remove(&key) {
            result.append(behind);
        }
        self.in_flight.range_mut(..key).next_back().map_or(&mut self.passed, |(_, behind)| behind).append(result);
    }

    /// Returns the keys that the cursor may pass now.
    pub(super) fn take_passed(&mut self) -> Stretch {
        self.line_bytes -= self.passed.lines.len();
        std::mem::take(&mut self.passed)
    }

    pub(super) fn first_in_flight(&self) -> Option<&Bytes> {
        self.in_flight.keys().next()
    }

    /// Returns the amount that is done, and that the cursor cannot pass yet.
    pub(super) fn ahead(&self) -> Amount {
        self.in_flight.values().map(|behind| behind.walked).fold(Amount::default(), Amount::plus)
    }

    pub(super) fn line_bytes(&self) -> usize {
        self.line_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::{Stretch, Window};

    #[test]
    fn the_cursor_waits_for_the_oldest_key_and_lines_keep_their_order() {
        let mut window = Window::default();
        ["a", "b", "c", "d"].into_iter().for_each(|key| window.begin(key.into()));
        for (key, cursor, lines) in
            [("e", None, ""), ("c", None, ""), ("a", Some("a"), "a"), ("d", None, ""), ("b", Some("e"), "bcde")]
        {
            window.end(key.into(), Stretch { lines: key.into(), ..Stretch::default() });
            let passed = window.take_passed();
            assert_eq!((passed.last, passed.lines), (cursor.map(Into::into), lines.into()), "{key}");
        }
        assert_eq!((window.first_in_flight(), window.line_bytes()), (None, 0));
    }
}
