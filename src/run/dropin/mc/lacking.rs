//! The commands of the real `mc` that this one lacks, each with its replacement. `docs/reference/minio-commands.md` has
//! the same commands, and `test_differential_tree.py` compares both with the real `mc`.

use std::ffi::OsString;

const REPLACEMENTS: &[(&str, &str)] = &[
    ("admin accesskey sts-revoke", "Give a new secret to the key that has asked for the temporary keys"),
    ("admin cluster bucket", "Use `cairn migrate`, or `cairn admin metadata backup`"),
    ("admin cluster iam export", "Use `cairn admin metadata backup`"),
    ("admin config history", "Use `mc admin config get`, because earlier settings are not kept"),
    ("admin config restore", "Use `mc admin config set`, because earlier settings are not kept"),
    ("admin decommission", "Use `cairn admin node drain` or `cairn admin disk drain`"),
    ("admin heal", "Use `cairn admin heal status` and `cairn admin heal verify`"),
    ("admin logs", "Read the server's standard error"),
    ("admin prometheus metrics", "Use the real mc, or curl with the token of `mc admin prometheus generate`"),
    ("admin rebalance", "Cairn balances by itself, and `cairn admin heal status` shows the progress"),
    ("admin replicate", "Use `cairn admin region` and `cairn admin replication`"),
    ("admin scanner", "Use `cairn admin heal status` and `cairn admin job list`"),
    ("admin service unfreeze", "Leave it out, because Cairn cannot be frozen"),
    ("admin top", "Use the metrics of docs/operate/monitoring.md"),
    ("admin trace", "Use `cairn admin trace`, or the real mc"),
    ("admin update", "Start a newer image"),
    ("admin user sts", "Use `aws sts get-caller-identity` with the temporary keys"),
    ("batch", "Use `cairn migrate` to copy, and `mc ilm rule add` to expire"),
    ("diff", "Use `mc mirror --dry-run --overwrite --remove`"),
    ("idp ldap accesskey", "Use temporary keys from STS, or `mc admin user add`"),
    ("idp openid accesskey", "Use temporary keys from STS, or `mc admin user add`"),
    ("license", "Cairn needs no registration"),
    ("od", "Use `cairn bench`"),
    ("replicate", "Use `cairn admin remote add` and `cairn admin replication enable`"),
    ("share list", "Keep the output of `mc share download`"),
    ("share upload", "Presign the upload with an SDK"),
    ("sql", "Use the real mc, or `aws s3api select-object-content`"),
    ("support", "Use `cairn admin status`"),
    ("tree", "Use `mc ls --recursive`"),
    ("undo", "Use `mc ls --versions` and `mc rm --version-id`"),
    ("update", "Start a newer image"),
    ("watch", "Use the real mc, or `mc event add`"),
];

/// Returns the message for a command line in which the word `unknown` names no command of this `mc`. Returns `None` if
/// the real `mc` lacks the command too.
pub(super) fn explain(command_line: &[OsString], unknown: &str) -> Option<String> {
    let words = command_line.iter().filter_map(|word| word.to_str()).filter(|word| !word.starts_with('-'));
    let words: Vec<_> = words.collect();
    let is_meant = |command: &str| {
        let path: Vec<_> = command.split(' ').collect();
        path.contains(&unknown) && words.windows(path.len()).any(|window| window == path)
    };
    let (command, advice) =
        REPLACEMENTS.iter().filter(|(command, _)| is_meant(command)).max_by_key(|(command, _)| command.len())?;
    Some(format!("this mc lacks `mc {command}`. {advice}: see docs/reference/minio-commands.md"))
}
