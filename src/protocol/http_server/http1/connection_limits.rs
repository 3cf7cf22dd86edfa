//! The limits of one connection that an operator can change.

use std::time::Duration;

use crate::limits::{BODY_WAIT_MAX, IDLE_MAX, READ_BUFFER_BYTES_MAX, WRITE_WAIT_MAX};

#[derive(Clone, Copy, Debug)]
pub struct ConnectionLimits {
    pub idle_timeout: Duration,
    pub upload_timeout: Duration,
    pub download_timeout: Duration,
    pub connection_buffer_bytes: usize,
}

impl Default for ConnectionLimits {
    fn default() -> Self {
        Self {
            idle_timeout: IDLE_MAX,
            upload_timeout: BODY_WAIT_MAX,
            download_timeout: WRITE_WAIT_MAX,
            connection_buffer_bytes: READ_BUFFER_BYTES_MAX,
        }
    }
}
