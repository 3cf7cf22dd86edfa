//! Tells systemd that the process has started, is still working, or is stopping (see `man sd_notify`).

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::Arc;
use std::time::Duration;

use cairn_admin_listener::{HealthCheck, Readiness};
use cairn_runtime::select::select;
use cairn_runtime::{Context, OnExit};

/// Longest time between two reports. It keeps the line in `systemctl status` fresh.
const REPORT_INTERVAL_MAX: Duration = Duration::from_secs(2);
/// Number of reports within the watchdog's timeout, so that a single late report does no harm.
const REPORTS_PER_TIMEOUT: u32 = 4;

/// The service manager of this process. Without one, all methods do nothing.
#[derive(Clone)]
pub(super) struct Systemd {
    /// The socket to systemd. It is opened once, so that a process without free file descriptors can still report.
    channel: Option<Arc<Channel>>,
}

struct Channel {
    socket: UnixDatagram,
    address: SocketAddr,
}

impl Systemd {
    pub(super) fn from_environment() -> io::Result<Self> {
        let address = match std::env::var("NOTIFY_SOCKET").unwrap_or_default().as_str() {
            "" => return Ok(Self { channel: None }),
            name if name.starts_with('@') => SocketAddr::from_abstract_name(&name[1..])?,
            path => SocketAddr::from_pathname(path)?,
        };
        let socket = UnixDatagram::unbound()?;
        socket.set_nonblocking(true)?;
        Ok(Self { channel: Some(Arc::new(Channel { socket, address })) })
    }

    /// Tells systemd that the process has started, and from now on sends regular reports to systemd's watchdog.
    pub(super) fn started(&self, context: &Context, readiness: &Readiness) {
        if self.channel.is_some() {
            let reports = self.clone().report(context.clone(), readiness.clone());
            let tasks = context.tasks.clone();
            context.tasks.spawn("report to systemd", OnExit::Ignore, async move {
                let _ = select(tasks.shutdown_requested(), reports).await;
            });
        }
    }

    pub(super) fn stopping(&self) {
        self.send("STOPPING=1");
    }

    /// Sends regular signs of life to systemd's watchdog. This task runs on the threads that serve requests. If those
    /// threads hang, the reports stop, and systemd restarts the process. The reports go on while the process is not
    /// ready, because a restart would not bring back a missing disk or peer.
    async fn report(self, context: Context, readiness: Readiness) {
        let interval = report_interval();
        while !self.send("READY=1") {
            context.clock.sleep(interval).await;
        }
        loop {
            let answer = readiness.answer(HealthCheck::Ready).await;
            let status = match answer.status().is_success() {
                true => "ready".to_owned(),
                false => format!("not ready: {}", String::from_utf8_lossy(answer.body()).trim().replace('\n', "; ")),
            };
            self.send(&format!("WATCHDOG=1\nSTATUS={status}"));
            context.clock.sleep(interval).await;
        }
    }

    /// Returns whether the message was sent. Never waits for a busy systemd.
    fn send(&self, message: &str) -> bool {
        let Some(channel) = &self.channel else { return false };
        let sent = channel.socket.send_to_addr(message.as_bytes(), &channel.address);
        sent.inspect_err(|error| tracing::debug!(%error, "cannot report to systemd")).is_ok()
    }
}

fn report_interval() -> Duration {
    let micros = std::env::var("WATCHDOG_USEC").ok().and_then(|text| text.parse().ok()).filter(|micros| *micros > 0);
    let timeout = micros.map_or(Duration::MAX, Duration::from_micros);
    REPORT_INTERVAL_MAX.min(timeout / REPORTS_PER_TIMEOUT)
}
