//! Makes jemalloc save memory instead of time.
#![allow(unsafe_code, reason = "jemalloc and the kernel take these settings only through C functions")]

use std::ffi::{CString, c_uint, c_ulong};
use std::io;
use std::ptr::null_mut;

use tikv_jemalloc_sys::mallctl;

/// Gives freed pages back to the kernel at once. By default each arena (a heap for some of the threads) keeps them for
/// up to ten seconds, which under load takes as much memory as all buffers together.
///
/// Call it before the process starts threads. Until then only the first arena is in use.
pub fn return_freed_pages_at_once() -> io::Result<()> {
    // SAFETY: both settings have the type `ssize_t`. The first applies to arenas that are created later.
    unsafe {
        set("arenas.dirty_decay_ms", 0_isize)?;
        set("arena.0.dirty_decay_ms", 0_isize)
    }
}

/// Lets the calling thread allocate from the first arena. By default there are four arenas for each core, and each has
/// partly used pages for every size of allocation. With pages of 64 KiB, those take megabytes in each arena.
pub fn use_first_arena() -> io::Result<()> {
    // SAFETY: the setting has the type `unsigned`.
    unsafe { set::<c_uint>("thread.arena", 0) }
}

/// Turns transparent huge pages off for this process. With them, one used byte can keep 2 MiB in memory, and more on a
/// kernel with larger pages.
pub fn refuse_huge_pages() -> io::Result<()> {
    const ON: c_ulong = 1;
    const UNUSED: c_ulong = 0;
    // SAFETY: this operation takes only numbers.
    match unsafe { libc::prctl(libc::PR_SET_THP_DISABLE, ON, UNUSED, UNUSED, UNUSED) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// # Safety
/// `T` must be the type that jemalloc's manual gives for the setting.
unsafe fn set<T>(name: &str, mut value: T) -> io::Result<()> {
    let name = CString::new(name)?;
    // SAFETY: the name ends with a zero byte, and jemalloc reads `size_of::<T>()` bytes of `value` during the call.
    match unsafe { mallctl(name.as_ptr(), null_mut(), null_mut(), (&raw mut value).cast(), size_of::<T>()) } {
        0 => Ok(()),
        code => Err(io::Error::from_raw_os_error(code)),
    }
}
