//! Writes the access log. Requests add their lines to a buffer, and a separate thread writes the buffer to the file.
//!
//! # Invariants
//! No request waits for the file. While the process runs, each line is either written or counted as lost.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cairn_gateway::AccessLog;
use cairn_runtime::gauges;
use metrics::Counter;
use parking_lot::{Condvar, Mutex};
use rustix::fs::{Mode, OFlags};
use tokio::sync::Notify;

/// Pause after each write. It lets a busy gateway write many lines with one system call.
const PAUSE: Duration = Duration::from_millis(20);

#[derive(Clone, Debug)]
pub enum Destination {
    StandardOutput,
    File(PathBuf),
}

impl Destination {
    pub fn parse(text: &str) -> Self {
        if text == "stdout" { Self::StandardOutput } else { Self::File(text.into()) }
    }

    fn open(&self) -> io::Result<File> {
        let Self::File(path) = self else { return Ok(io::stdout().as_fd().try_clone_to_owned()?.into()) };
        // Without NONBLOCK, opening a pipe would hang until somebody reads it.
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::CLOEXEC | OFlags::NONBLOCK;
        let file = rustix::fs::open(path, flags, Mode::from_raw_mode(0o640))?;
        rustix::fs::fcntl_setfl(&file, OFlags::APPEND)?;
        Ok(file.into())
    }

    /// Returns whether `file` was renamed or deleted, for example by logrotate.
    fn was_rotated(&self, file: &File) -> bool {
        let Self::File(path) = self else { return false };
        let identity = |found: fs::Metadata| (found.dev(), found.ino());
        fs::metadata(path).map(identity).ok() != file.metadata().map(identity).ok()
    }
}

#[derive(Debug)]
pub struct BufferedLog {
    /// Limit on the bytes of the waiting lines; a MiB holds about 2,500 lines. While the thread writes, it holds a
    /// second buffer of up to this size.
    buffer_bytes_max: usize,
    waiting: Mutex<Waiting>,
    changed: Condvar,
    thread_ended: Notify,
    lost: Counter,
}

#[derive(Default, Debug)]
struct Waiting {
    lines: Vec<u8>,
    is_closed: bool,
}

impl BufferedLog {
    pub fn open(destination: Destination, buffer_bytes_max: usize) -> io::Result<Arc<Self>> {
        let output = Output { file: destination.open()?, destination, is_within_line: false };
        let log = Arc::new(Self {
            buffer_bytes_max,
            waiting: Mutex::default(),
            changed: Condvar::new(),
            thread_ended: Notify::new(),
            lost: metrics::counter!("cairn_access_log_lost_lines_total"),
        });
        gauges::limit("access_log_bytes", buffer_bytes_max as u64, &log, |log| log.waiting.lock().lines.len() as u64);
        let shared = Arc::clone(&log);
        std::thread::Builder::new().name("access-log".to_owned()).spawn(move || shared.write_until_closed(output))?;
        Ok(log)
    }

    /// Waits until the remaining lines are written. This has no timeout, so the caller must set one.
    pub async fn close(&self) {
        self.waiting.lock().is_closed = true;
        self.changed.notify_one();
        self.thread_ended.notified().await;
    }

    fn write_until_closed(&self, mut output: Output) {
        let mut was_failing = false;
        while let Some(lines) = self.next_lines() {
            let mut rest = lines.as_slice();
            let written = output.write(&mut rest);
            self.lost.increment(rest.iter().filter(|byte| **byte == b'\n').count() as u64);
            match &written {
                Err(error) if !was_failing => tracing::error!(%error, "cannot write the access log: lines are lost"),
                Ok(()) if was_failing => tracing::info!("the access log is written again"),
                _ => {}
            }
            was_failing = written.is_err();
            std::thread::sleep(PAUSE);
        }
        self.thread_ended.notify_one();
    }

    /// Waits for lines. Returns `None` when the log is closed and empty.
    fn next_lines(&self) -> Option<Vec<u8>> {
        let mut waiting = self.waiting.lock();
        self.changed.wait_while(&mut waiting, |waiting| waiting.lines.is_empty() && !waiting.is_closed);
        Some(std::mem::take(&mut waiting.lines)).filter(|lines| !lines.is_empty())
    }
}

impl AccessLog for BufferedLog {
    fn write(&self, line: &[u8]) {
        let mut waiting = self.waiting.lock();
        if waiting.lines.len() + line.len() >= self.buffer_bytes_max {
            return self.lost.increment(1);
        }
        waiting.lines.extend_from_slice(line);
        waiting.lines.push(b'\n');
        self.changed.notify_one();
    }
}

struct Output {
    destination: Destination,
    file: File,
    /// Whether the file ends with half a line, for example because the disk was full.
    is_within_line: bool,
}

impl Output {
    /// Writes `rest`. After an error, `rest` holds the bytes that were not written.
    fn write(&mut self, rest: &mut &[u8]) -> io::Result<()> {
        if self.destination.was_rotated(&self.file) {
            self.file = self.destination.open()?;
        } else if self.is_within_line {
            self.file.write_all(b"\n")?;
        }
        self.is_within_line = false;
        while !rest.is_empty() {
            let count = rustix::io::retry_on_intr(|| rustix::io::write(&self.file, rest))?;
            let last = rest[..count].last().ok_or(io::ErrorKind::WriteZero)?;
            self.is_within_line = *last != b'\n';
            *rest = &rest[count..];
        }
        Ok(())
    }
}
