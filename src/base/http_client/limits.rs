//! The limits of the HTTP client.

use std::time::Duration;

use cairn_types::{KIB, MIB};

/// The longest waits of one client. To limit a whole request, wrap it in [`cairn_runtime::Clock::within`].
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// Longest time to connect to one address, with the DNS lookup and the TLS handshake.
    pub connect: Duration,
    /// A shorter limit for the TCP handshake alone. If it is set, the IP addresses of a host are tried one by one.
    pub tcp_handshake: Option<Duration>,
    /// Longest time without progress. Progress is a piece of a streamed request, the head of the answer, or a piece of
    /// the answer's body.
    pub stall: Duration,
}

/// For an operator's commands. A dead host is noticed soon, but some commands answer only after a slow job has
/// finished.
pub const COMMAND_TIMEOUTS: Timeouts = Timeouts {
    connect: Duration::from_secs(3_600),
    tcp_handshake: Some(Duration::from_secs(5)),
    stall: Duration::from_secs(3_600),
};
/// Longest answer to an operator's command. Long lists and backups come in pages that are far smaller.
pub const COMMAND_ANSWER_BYTES_MAX: usize = 256 * MIB as usize;

/// For uploads and downloads. The wait for an answer is long because it includes sending the request, which may be a
/// part of a multipart upload on a slow network.
pub const TRANSFER_TIMEOUTS: Timeouts =
    Timeouts { connect: Duration::from_secs(10), tcp_handshake: None, stall: Duration::from_secs(900) };

/// Buffer of one connection in hyper, which also bounds the head of an answer. A streamed request is sent in pieces of
/// at most this size, so that progress is noticed often even on a slow network.
pub const BUFFER_BYTES_MAX: usize = 256 * KIB as usize;
/// Longest head of a proxy's answer to CONNECT. Squid's refusals have about 400 bytes.
pub(crate) const TUNNEL_HEAD_BYTES_MAX: usize = 16 * KIB as usize;
/// If connecting to one address of an endpoint takes longer than this, the next address is tried in parallel.
pub(crate) const NEXT_ADDRESS_WAIT: Duration = Duration::from_millis(500);
/// Maximum number of idle connections of one client. Enough for all calls that a replicator has in flight to a region.
pub(crate) const IDLE_CONNECTIONS_MAX: usize = 128;
/// How long a connection may be idle and still be reused. Below the idle limit of Cairn's S3 port, and below the 60 s
/// after which many load balancers close a connection.
pub(crate) const IDLE_MAX: Duration = Duration::from_secs(30);
/// Longest wait for an idle connection to finish its last request. After that, another connection is taken.
pub(crate) const REUSE_WAIT_MAX: Duration = Duration::from_millis(100);
