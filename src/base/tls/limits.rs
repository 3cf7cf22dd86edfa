//! Limits of TLS connections and certificates.

use std::time::Duration;

/// Pause between two reads of certificate files. A process must start using a changed file within 10 seconds.
pub const FILES_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Pause between two checks whether the certificate of a connected server has expired.
pub const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Largest number of bytes that are read from a socket with one system call. Every connection keeps a buffer of this
/// size.
pub const RECEIVE_BUFFER_BYTES: usize = 64 << 10;

/// Bytes that TLS encrypts and then sends with one system call. This is enough for one 256 KiB fragment of a 1 MiB
/// object, together with the headers of its message. The memory is only taken while the bytes wait to be sent.
pub const SEND_BUFFER_BYTES: usize = 272 << 10;

/// Longest name of a process. The name becomes one label of a DNS name.
pub const NAME_BYTES_MAX: usize = 63;

/// Longest serial number in hexadecimal digits: 20 bytes (RFC 5280, section 4.1.2.2).
pub const SERIAL_DIGITS_MAX: usize = 40;

/// A new certificate is backdated by this time, so that a machine with a slow clock accepts it.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(3_600);

/// Lifetime of a certificate authority: 30 years, which is longer than the life of a cluster.
pub const AUTHORITY_LIFETIME: Duration = Duration::from_secs(30 * 365 * 86_400);
