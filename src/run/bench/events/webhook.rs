//! A webhook that counts its events and measures their lag. Its threads end with the process.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::{Context, Result};
use cairn_s3::header::parse_iso_date;

use crate::limits::DELIVERY_TIMEOUT;
use crate::outcome::Latencies;
use crate::server_use::wait_until;

#[derive(Clone)]
pub(super) struct Webhook {
    /// The webhook takes the events that are sent here.
    pub(super) url: String,
    /// The webhook refuses the events that are sent here.
    pub(super) paused_url: String,
    taken: Arc<Mutex<Taken>>,
}

pub(super) struct Taken {
    events: u64,
    first: Option<Instant>,
    /// The time from the first event to the last.
    pub(super) time: Duration,
    pub(super) lags: Latencies,
}

impl Taken {
    fn nothing() -> Self {
        Self { events: 0, first: None, time: Duration::ZERO, lags: Latencies::new() }
    }
}

impl Webhook {
    pub(super) fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let url = format!("http://{}/", listener.local_addr()?);
        let webhook = Self { paused_url: format!("{url}paused"), url, taken: Arc::new(Mutex::new(Taken::nothing())) };
        let shared = webhook.clone();
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let webhook = shared.clone();
                thread::spawn(move || webhook.serve(&stream));
            }
        });
        Ok(webhook)
    }

    /// Waits for a number of events, and begins a new count.
    pub(super) fn wait_for(&self, events: u64) -> Result<Taken> {
        wait_until(DELIVERY_TIMEOUT, || Ok(self.taken().events >= events)).context("some events did not arrive")?;
        Ok(std::mem::replace(&mut *self.taken(), Taken::nothing()))
    }

    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.taken.lock().expect("no thread panics while it counts")
    }

    fn serve(&self, mut stream: &TcpStream) -> Result<()> {
        let mut reader = BufReader::new(stream);
        loop {
            let head: Vec<String> =
                reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let Some(length) = head.iter().find_map(|line| line.strip_prefix("content-length: ")) else {
                return Ok(());
            };
            let body = std::io::read_to_string(reader.by_ref().take(length.parse()?))?;
            // A test event has no such field.
            let time =
                body.split_once("\"eventTime\":\"").and_then(|(_, rest)| parse_iso_date(rest.split_once('"')?.0));
            if let Some(time) = time {
                if head[0].contains("paused") {
                    stream.write_all(b"HTTP/1.1 503 Paused\r\ncontent-length: 0\r\n\r\n")?;
                    continue;
                }
                let mut taken = self.taken();
                taken.events += 1;
                taken.time = taken.first.get_or_insert_with(Instant::now).elapsed();
                taken.lags.record(UNIX_EPOCH.elapsed()?.saturating_sub(Duration::from_millis(time.0)));
            }
            stream.write_all(b"HTTP/1.1 204 Taken\r\n\r\n")?;
        }
    }
}
