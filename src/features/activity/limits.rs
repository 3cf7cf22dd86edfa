//! The limits and pauses of the overview and of traces.

use std::time::Duration;

/// The time that the overview covers.
pub const WINDOW: Duration = Duration::from_mins(15);

/// The time that one point of the overview's graphs covers.
pub(crate) const STEP: Duration = Duration::from_secs(10);

/// A history keeps one sample for each span of this length.
pub(crate) const SAMPLE_SPACING: Duration = Duration::from_secs(5);

/// Most samples of one process: the window, and half a minute for the steps that begin before it. They take 35 KB.
pub(crate) const SAMPLES_MAX: usize = (WINDOW.as_secs() / SAMPLE_SPACING.as_secs()) as usize + 6;

/// Most gateway processes on a board, including those that have ended within the window. They take up to 15 MB.
pub(crate) const RUNS_MAX: usize = 256;

/// Most metadata nodes to which a gateway reports.
pub(crate) const BOARDS_MAX: usize = 5;

/// Pause between two reports while nobody traces. The board ends the pause when a trace starts.
pub(crate) const REPORT_PAUSE: Duration = Duration::from_secs(2);

/// Pause between two reports during a trace.
pub(crate) const TRACE_REPORT_PAUSE: Duration = Duration::from_millis(100);

/// A step is shown once it is this old, because each gateway has reported it by then.
pub(crate) const STEP_AGE_MIN: Duration = Duration::from_secs(3);

/// A gateway counts as silent when it has missed about three reports.
pub(crate) const SILENT_AFTER: Duration = Duration::from_secs(6);

/// Longest wait for a board. It exceeds every pause that a board makes on purpose.
pub const CALL_WAIT_MAX: Duration = Duration::from_secs(4);

/// Pause after a report has failed.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Pause between two reads of the lists of gateways and metadata nodes.
pub(crate) const SURVEY_PAUSE: Duration = Duration::from_secs(5);

/// Most traces on a board. Each one costs every gateway a copy of each matching line.
pub const TRACES_MAX: usize = 8;

/// A trace ends when nobody has read it for this long.
pub(crate) const TRACE_UNREAD_MAX: Duration = Duration::from_secs(30);

/// On a full board, a new trace replaces one that nobody has read for this long. Readers leave without a word.
pub(crate) const TRACE_ABANDONED_AFTER: Duration = Duration::from_secs(3);

/// Longest wait of a new trace for the gateways to join, and of a reader for the next line.
pub(crate) const READ_WAIT_MAX: Duration = Duration::from_secs(1);

/// Most bytes of lines that a gateway collects for one trace between two reports: about 250 lines.
pub(crate) const BATCH_BYTES_MAX: usize = 256 << 10;

/// Most bytes of unread lines of one trace on its board: about 2,000 lines.
pub(crate) const QUEUE_BYTES_MAX: usize = 2 << 20;

/// Most bytes of lines in one answer to a reader.
pub(crate) const PAGE_BYTES_MAX: usize = 1 << 20;

/// Longest text of a filter, and longest shown value of a header or a parameter. A key has at most this length.
pub(crate) const TEXT_BYTES_MAX: usize = 1_024;

/// Longest shown path or query. A key of full length fits, even if each byte is percent-encoded.
pub(crate) const TARGET_BYTES_MAX: usize = 4_096;

/// Most shown headers of a request or an answer, and the longest shown name.
pub(crate) const HEADERS_MAX: usize = 48;
pub(crate) const HEADER_NAME_BYTES_MAX: usize = 80;
