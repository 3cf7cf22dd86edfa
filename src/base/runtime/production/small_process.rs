//! Lets a process with little memory save memory in its threads and sockets, at some cost in speed.

use std::io;
use std::sync::OnceLock;

use socket2::SockRef;

use crate::limits::{SMALL_RECEIVE_BUFFER_BYTES, SMALL_UNSENT_BYTES_MAX, SMALL_WORKER_THREADS_MAX};

/// Is set only in a small process.
static THREAD_START: OnceLock<fn()> = OnceLock::new();

/// Declares this process small. Call it before the runtime starts. Each thread of the runtime, of a disk and of an
/// engine then begins with `thread_start`. A second call changes nothing.
pub fn declare_small_process(thread_start: fn()) {
    THREAD_START.get_or_init(|| thread_start);
}

pub(crate) fn begin_thread() {
    if let Some(thread_start) = THREAD_START.get() {
        thread_start();
    }
}

/// Returns the number of executor threads of a small process, and `None` in any other process.
pub(super) fn worker_threads() -> Option<usize> {
    THREAD_START.get()?;
    Some(std::thread::available_parallelism().map_or(1, |cores| cores.get().min(SMALL_WORKER_THREADS_MAX)))
}

/// Bounds the kernel's buffers for a connection of a small process. Linux lets each grow to 4 MiB or more, and they
/// count against the limit of a control group of version 2.
pub(super) fn bound_buffers(socket: &SockRef<'_>) -> io::Result<()> {
    if THREAD_START.get().is_none() {
        return Ok(());
    }
    socket.set_recv_buffer_size(SMALL_RECEIVE_BUFFER_BYTES)?;
    // A sandbox or an emulator may lack the first option. The second one also limits the bytes that are under way, and
    // so slows down distant clients.
    socket
        .set_tcp_notsent_lowat(SMALL_UNSENT_BYTES_MAX)
        .or_else(|_| socket.set_send_buffer_size(SMALL_UNSENT_BYTES_MAX as usize))
}
