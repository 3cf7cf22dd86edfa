//! The notice about data directories on a network file system. It is no problem, because `cairn admin status --check`
//! must keep passing for a cluster that has always run there.

use std::path::PathBuf;

use cairn_jobs::{Problem, ProblemKind};

/// Takes directories and the types of their file systems. Names only the first, so that the report stays short.
pub(super) fn of_network(directories: &[(PathBuf, String)]) -> Option<Problem> {
    let ((first, kind), others) = directories.split_first()?;
    let subject = match others.len() {
        0 => format!("{} is", first.display()),
        count => format!("{} and {count} more of its directories are", first.display()),
    };
    let text = format!(
        "{subject} on a network file system ({kind}). Cairn is not tested there, and loses data if the share does not \
         keep its syncs and locks: move to a local disk, as in docs/deploy/file-systems.md"
    );
    Some(Problem::new(ProblemKind::NetworkFileSystem, text))
}

#[cfg(test)]
mod tests {
    use super::of_network;

    #[test]
    fn all_directories_on_a_network_share_one_notice() {
        let directories = ["/a", "/b", "/c"].map(|path| (path.into(), "nfs4".to_owned()));
        assert_eq!(of_network(&[]), None);
        let one = of_network(&directories[..1]).unwrap();
        assert!(one.is_notice() && one.text.starts_with("/a is on a network file system (nfs4)"), "{one:?}");
        assert!(of_network(&directories).unwrap().text.starts_with("/a and 2 more of its directories are on"));
    }
}
