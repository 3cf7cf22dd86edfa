//! Writes the file `env.sh`. A shell that has sourced it can run `aws` and `cairn admin` without any flag.
//!
//! The file holds no secret. It reads the pair from `root-credentials`, whose two plain lines other programs parse, and
//! which an operator may delete. Each start renews the file, because the addresses can change.

use std::path::{Path, PathBuf};

use anyhow::Result;
use cairn_text::text_file;

use crate::credentials::{ROOT_PAIR_FILE, write_private};

const SHELL_FILE: &str = "env.sh";

/// Variables of another account or cluster, which would take precedence or conflict.
const RIVALS: [&str; 3] = [
    "AWS_SESSION_TOKEN AWS_SECURITY_TOKEN AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
    "AWS_ENDPOINT_URL_S3 AWS_ENDPOINT_URL_IAM AWS_ENDPOINT_URL_STS",
    "CAIRN_ADMIN_ACCESS_KEY_FILE CAIRN_ADMIN_SECRET_KEY_FILE CAIRN_CERTIFICATES",
];

/// The facts with which commands reach a cluster.
pub struct ShellFile {
    pub s3_url: String,
    pub admin_url: String,
    pub region: String,
    /// The operator's certificate. `cairn server` has none.
    pub certificates: Option<PathBuf>,
}

impl ShellFile {
    /// Writes the file into `directory`, unless it is there with the same text. Returns its absolute path.
    pub fn write(&self, directory: &Path) -> Result<PathBuf> {
        let directory = std::path::absolute(directory)?;
        let path = directory.join(SHELL_FILE);
        let text = self.text(&directory.join(ROOT_PAIR_FILE));
        if text_file::read_if_present(&path).ok().flatten().as_ref() != Some(&text) {
            write_private(&path, &text)?;
        }
        Ok(path)
    }

    fn text(&self, pair_file: &Path) -> String {
        let rivals = RIVALS.join("\nunset ");
        let s3_url = quoted(&self.s3_url);
        let admin_url = quoted(&self.admin_url);
        let region = quoted(&self.region);
        let certificates = self.certificates.iter().map(|folder| quoted(&folder.to_string_lossy()));
        let certificates: String = certificates.map(|folder| format!("export CAIRN_CERTIFICATES={folder}\n")).collect();
        let pair_file = quoted(&pair_file.to_string_lossy());
        // `CAIRN_ROOT_…` is not exported, because the next cluster that this shell makes would get the same pair.
        format!(
            r#"# Source this file, and `aws` and `cairn admin` reach this cluster as its administrator. Each start rewrites it.
unset {rivals}
export AWS_ENDPOINT_URL={s3_url} CAIRN_S3_ENDPOINT={s3_url}
export AWS_REGION={region} AWS_DEFAULT_REGION={region}
export CAIRN_ADMIN_ENDPOINT={admin_url}
{certificates}# An AWS CLI before 1.29 or 2.13 ignores AWS_ENDPOINT_URL, and would call Amazon.
case $(command -v aws) in
    /*) eval 'aws() {{ command aws ${{AWS_ENDPOINT_URL:+--endpoint-url="$AWS_ENDPOINT_URL"}} "$@"; }}' ;;
esac
if [ -r {pair_file} ]; then
    AWS_ACCESS_KEY_ID=$(sed -n 's/^CAIRN_ROOT_ACCESS_KEY=//p' {pair_file})
    AWS_SECRET_ACCESS_KEY=$(sed -n 's/^CAIRN_ROOT_SECRET_KEY=//p' {pair_file})
else
    AWS_ACCESS_KEY_ID=${{CAIRN_ROOT_ACCESS_KEY:-}}
    AWS_SECRET_ACCESS_KEY=${{CAIRN_ROOT_SECRET_KEY:-}}
fi
export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
export CAIRN_ADMIN_ACCESS_KEY="$AWS_ACCESS_KEY_ID" CAIRN_ADMIN_SECRET_KEY="$AWS_SECRET_ACCESS_KEY"
if [ -z "$AWS_ACCESS_KEY_ID" ] || [ -z "$AWS_SECRET_ACCESS_KEY" ]; then
    unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY CAIRN_ADMIN_ACCESS_KEY CAIRN_ADMIN_SECRET_KEY
    printf 'no key pair is in %s: set CAIRN_ROOT_ACCESS_KEY and CAIRN_ROOT_SECRET_KEY, and source this file again\n' \
        {pair_file} >&2
    false
fi
"#
        )
    }
}

/// Returns `word` as a POSIX shell must get it.
pub fn quoted(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/._-:".contains(letter);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn only_words_that_a_shell_would_change_are_quoted() {
        assert_eq!(quoted("http://127.0.0.1:9000"), "http://127.0.0.1:9000");
        assert_eq!(quoted("/srv/Ann's $disks"), r"'/srv/Ann'\''s $disks'");
        assert_eq!(quoted(""), "''");
    }
}
