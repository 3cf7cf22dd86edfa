//! The result of probing the file system of a folder (docs/deploy/file-systems.md).

use std::io;

use rustix::io::Errno;

/// The start of the name of each file or folder that a probe makes. A crash can leave them behind until the next probe.
pub const PROBE_PREFIX: &str = ".cairn-probe-";

/// What a probe has found out.
#[derive(Debug, Default)]
pub struct Findings {
    /// The first needed call that the file system lacks.
    pub missing: Option<MissingCall>,
    /// The type of the file system, such as `nfs4`, if it keeps its data on another machine.
    pub network: Option<String>,
}

/// A call that Cairn needs, and the error with which a file system says that it lacks the call.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the file system lacks {call}, which Cairn needs: {errno}")]
pub struct MissingCall {
    pub(crate) call: &'static str,
    errno: Errno,
}

impl MissingCall {
    /// Returns `None` if `error` has another cause, such as a full device or a lack of rights.
    pub(crate) fn of(call: &'static str, error: &io::Error) -> Option<Self> {
        // NFS answers `ENOLCK` if its server runs no lock service.
        let errno = Errno::from_io_error(error).filter(|errno| is_unsupported(*errno) || *errno == Errno::NOLCK)?;
        Some(Self { call, errno })
    }
}

/// Returns whether a file system answers with this error to a valid call that it does not have.
pub(crate) fn is_unsupported(errno: Errno) -> bool {
    matches!(errno, Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP)
}

/// Adds the name of the call to an error which means that the file system lacks that call. Keeps other errors.
pub(crate) fn name_if_missing(call: &'static str, error: io::Error) -> io::Error {
    match MissingCall::of(call, &error) {
        Some(missing) => io::Error::new(error.kind(), missing),
        None => error,
    }
}

#[cfg(test)]
mod tests {
    use super::{Errno, name_if_missing};

    #[test]
    fn only_an_unsupported_call_is_named() {
        for errno in [Errno::INVAL, Errno::NOSYS, Errno::OPNOTSUPP, Errno::NOLCK] {
            assert!(name_if_missing("flock", errno.into()).to_string().contains("lacks flock"), "{errno}");
        }
        for errno in [Errno::NOSPC, Errno::DQUOT, Errno::ACCESS, Errno::PERM, Errno::ROFS, Errno::IO] {
            assert_eq!(name_if_missing("flock", errno.into()).raw_os_error(), Some(errno.raw_os_error()));
        }
    }
}
