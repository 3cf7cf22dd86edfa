//! Limits of calls between processes.

use std::time::Duration;

/// Largest head of a `Message`. The head holds the encoded arguments or result of a call. The limit must leave space
/// for one Raft message, or for a shard's answer that lists an object's blobs.
pub const HEAD_BYTES_MAX: usize = 8 << 20;

/// Largest payload: the largest possible fragment, plus some headroom. With a single data fragment, a fragment is as
/// large as its blob: at most 64 MiB.
pub const PAYLOAD_BYTES_MAX: usize = 65 << 20;

/// Largest message over gRPC, including the protobuf fields around it. Calls over gRPC have a head and only a small
/// payload.
pub const CONTROL_BYTES_MAX: usize = 2 * HEAD_BYTES_MAX;

/// Longest start line and headers of a call over HTTP/1.1. Cairn sends about 200 bytes.
pub(crate) const HEADER_BYTES_MAX: usize = 4 << 10;

/// Maximum number of headers of a call over HTTP/1.1. Cairn sends five.
pub(crate) const HEADERS_MAX: usize = 16;

/// Longest call on a shared gRPC stream. A longer call gets a stream of its own, so that it delays no heartbeat.
pub(crate) const SHARED_CALL_BYTES_MAX: usize = 128 << 10;

/// Maximum number of calls that wait to be sent on a shared gRPC stream. Further calls get streams of their own.
pub(crate) const SHARED_CALLS_UNSENT_MAX: usize = 128;

/// Maximum number of calls that wait for their answer on a shared gRPC stream. Further calls get streams of their own.
pub(crate) const SHARED_CALLS_MAX: usize = 1_024;

/// A server stops reading a shared gRPC stream while this many of its calls are unanswered. The number exceeds
/// [`SHARED_CALLS_MAX`], because the server also counts calls that the caller has given up.
pub(crate) const SHARED_CALLS_SERVED_MAX: usize = 4 * SHARED_CALLS_MAX;

/// Shortest time between two attempts to open a shared gRPC stream. A peer of an older release refuses each of them.
pub(crate) const SHARED_STREAM_RETRY: Duration = Duration::from_secs(2);

/// Longest timeout that a caller may request. Longer timeouts are clamped to this value.
pub const CALL_WAIT_MAX: Duration = Duration::from_secs(3_600);

/// Pause after a failed `accept`. If the process has run out of file descriptors, an immediate retry would fail too.
pub(crate) const ACCEPT_PAUSE: Duration = Duration::from_millis(20);

/// Maximum number of HTTP connections from a process to one peer for control calls (calls that wait for no disk).
/// Further calls wait in line.
pub const CONNECTIONS_FOR_CONTROL_MAX: usize = 32;

/// Maximum number of connections from a process to one disk of a peer, for each of writes, reads and reservations.
/// Further calls wait in line. This default is enough to keep a disk busy. The setting `disk-calls-max` overrides it.
pub const CONNECTIONS_PER_DISK_MAX: usize = 16;

/// Maximum total size of the incoming calls that a process holds in memory. Further calls are not read yet, and wait in
/// the kernel's buffers.
pub const RECEIVING_BYTES_MAX: u64 = 512 << 20;

/// Calls up to this length do not count against [`RECEIVING_BYTES_MAX`], so that an overloaded node still answers
/// status calls. They take no more memory than the read buffer of their connection.
pub const SMALL_CALL_BYTES_MAX: u64 = 4 << 10;

/// Payloads of at least this length are received into aligned buffers, which a disk writes without another copy.
/// Shorter payloads would gain nothing, because the journal copies them anyway.
pub const ALIGNED_PAYLOAD_BYTES_MIN: usize = 64 << 10;

/// Length of one aligned buffer. It is large enough for the cells that one disk sends for a read window, and
/// small enough that a partly filled last buffer wastes little memory.
pub const RECEIVE_BUFFER_BYTES: usize = 1 << 20;

/// Bytes of free aligned buffers that a client or a server keeps for later payloads.
pub const RECEIVE_POOL_BYTES: usize = 64 << 20;

/// Idle connections are closed after this time. It is longer than any pause between the calls of a busy cluster, and
/// shorter than the idle timeout of most firewalls and load balancers.
pub const IDLE_CLOSE: Duration = Duration::from_secs(50);

/// Longest wait for a connection. A dead host never answers, and the caller has other hosts to ask. The TLS handshake
/// has more time, because it needs the peer's process, which may only be busy.
pub const CONNECT_WAIT_MAX: Duration = Duration::from_secs(2);

/// Longest wait for the TLS handshake of a client. A busy process may stall in the middle of a handshake, so this is as
/// long as a gateway waits for a read (`FRAGMENT_READ_MAX` in `cairn-objects`). [`HANDSHAKES_MAX`] bounds the memory.
pub const HANDSHAKE_WAIT_MAX: Duration = Duration::from_secs(10);

/// Maximum number of unfinished TLS handshakes of a server. Anybody can begin a handshake, and each takes up to 128 KiB
/// of memory.
pub const HANDSHAKES_MAX: usize = 1_024;

/// Maximum number of connections from one peer whose certificate was revoked or whose node was removed. A few
/// connections are allowed, so that the peer can learn why it is refused.
pub(crate) const REFUSED_CONNECTIONS_MAX: usize = 16;

/// Each time a gRPC server has received this many bytes on a connection, it checks whether the client is still trusted.
/// It closes the connection when two checks in a row fail. Until then, a refused client can make about 50 small calls,
/// whose answers tell it why it is refused.
pub(crate) const TRUST_CHECK_BYTES: usize = 8 << 10;

/// Maximum number of peers for which a gRPC client keeps a connection. A restarted Kubernetes pod gets a new IP
/// address, so without a limit the entries for old addresses would pile up.
pub(crate) const CONTROL_PEERS_MAX: usize = 512;

/// In each interval, at most `WARNINGS_MAX` different warnings about refused peers are logged.
pub(crate) const WARNING_INTERVAL: Duration = Duration::from_secs(60);
pub(crate) const WARNINGS_MAX: usize = 32;

/// The peer is pinged after a gRPC connection has been silent for this long.
pub const PING_AFTER: Duration = Duration::from_secs(2);

/// Longest wait for the answer to a ping; then the connection is closed. So a dead connection is detected in five
/// seconds: `PING_AFTER` plus this time. This leaves time for an election: every shard must have a leader again within
/// ten seconds.
pub const PING_WAIT_MAX: Duration = Duration::from_secs(3);

/// Longest wait of a gRPC client for the TLS handshake: as long as an open connection may be silent.
pub(crate) const CONTROL_HANDSHAKE_WAIT_MAX: Duration = PING_AFTER.saturating_add(PING_WAIT_MAX);

/// Maximum number of calls on a gRPC connection that the caller has given up before the server has read them. One more
/// closes the connection. A server that stalls for a second finds dozens of such calls, such as the heartbeats of all
/// shards, and the library's limit of 20 would then fail the other calls too.
pub(crate) const ABANDONED_CALLS_MAX: usize = 4_096;

/// Longest time that a peer may take to send a request's body, or to read an answer.
pub const TRANSFER_WAIT_MAX: Duration = Duration::from_secs(60);

const _: () = assert!((HEAD_BYTES_MAX + PAYLOAD_BYTES_MAX) as u64 <= RECEIVING_BYTES_MAX);
const _: () = assert!(RECEIVE_BUFFER_BYTES.is_power_of_two() && RECEIVE_BUFFER_BYTES >= ALIGNED_PAYLOAD_BYTES_MIN);
