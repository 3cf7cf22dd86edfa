//! The answers that the reader of a trace gets, and the remarks that tell a person about gaps.

use serde::{Deserialize, Serialize};

use crate::line::TraceLine;

#[derive(Default, Serialize, Deserialize)]
pub struct TracePage {
    /// The name of the trace, which any gateway accepts.
    pub trace: String,
    pub lines: Vec<TraceLine>,
    /// The value of `from` for the next read.
    pub next: u64,
    /// The number of matching requests that were dropped since the trace has started.
    pub dropped: u64,
    /// The gateways whose requests are missing at present.
    pub missing_gateways: Vec<String>,
    /// Whether the trace is gone, because nobody has read it for 30 seconds or its metadata node is away. Start another.
    pub has_ended: bool,
}

/// The place of a reader, across the traces that it has started one after the other.
#[derive(Default)]
pub struct TraceReader {
    /// The name of the trace, and the number of its next line. `None` if the reader must start a trace.
    pub place: Option<(String, u64)>,
    /// The sum of all traces.
    pub dropped: u64,
    dropped_in_trace: u64,
    missing_gateways: Vec<String>,
}

impl TraceReader {
    /// Moves past a page. Returns a sentence for each gap that is new.
    pub fn advance(&mut self, page: &TracePage) -> Vec<String> {
        if page.has_ended {
            self.place = None;
            self.dropped_in_trace = 0;
            return vec![
                "The trace was interrupted, and starts again. An unknown number of requests is missing.".into(),
            ];
        }
        self.place = Some((page.trace.clone(), page.next));
        let mut remarks = Vec::new();
        let dropped = page.dropped.saturating_sub(self.dropped_in_trace);
        if dropped > 0 {
            self.dropped_in_trace = page.dropped;
            self.dropped += dropped;
            remarks.push(format!(
                "Dropped lines: {dropped} more, {} in all. A narrower filter drops fewer.",
                self.dropped
            ));
        }
        if page.missing_gateways != self.missing_gateways {
            self.missing_gateways.clone_from(&page.missing_gateways);
            remarks.push(match &page.missing_gateways[..] {
                [] => "All running gateways take part in the trace.".to_owned(),
                names => format!("The requests of these gateways are missing: {}.", names.join(", ")),
            });
        }
        remarks
    }
}

#[cfg(test)]
mod tests {
    use super::{TracePage, TraceReader};

    #[test]
    fn each_gap_is_told_once_and_dropped_lines_add_up_across_an_interruption() {
        let mut reader = TraceReader::default();
        let page = |dropped| TracePage { dropped, missing_gateways: vec!["b".into()], ..TracePage::default() };
        assert_eq!(reader.advance(&page(5)).len(), 2);
        assert!(reader.advance(&page(5)).is_empty() && reader.place.is_some());
        assert_eq!(reader.advance(&TracePage { has_ended: true, ..TracePage::default() }).len(), 1);
        assert!(reader.place.is_none());
        assert!(reader.advance(&page(2))[0].starts_with("Dropped lines: 2 more, 7 in all."));
    }
}
