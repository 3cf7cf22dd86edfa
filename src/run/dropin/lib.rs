//! The commands `minio`, `mc` and `curl`, for compose files and scripts written for MinIO
//! (`docs/internals/design/s3-protocol.md#minios-commands`). One of Cairn's container images replaces the image of
//! MinIO. In that image, these commands and the entry point are all links to the `cairn` binary.

mod curl;
mod go_flags;
mod mc;
mod minio;

use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};

use cairn_process::exit_code;

/// If the binary was called as `minio`, `mc`, `curl` or `docker-entrypoint.sh`, runs that command. Returns `None` for
/// any other name, such as `cairn`.
pub fn run() -> Option<ExitCode> {
    let mut arguments = std::env::args_os();
    let program = arguments.next()?;
    let arguments: Vec<OsString> = arguments.collect();
    let name = match Path::new(&program).file_name()?.to_str()? {
        "docker-entrypoint.sh" => match implied_program(&arguments) {
            Some(name) => name,
            None => {
                let error = Command::new(&arguments[0]).args(&arguments[1..]).exec();
                return Some(exit_code(&arguments[0].to_string_lossy(), Err(error.into())));
            }
        },
        name => name,
    };
    let command_line = [vec![name.into()], arguments].concat();
    match name {
        "minio" => Some(exit_code(name, minio::run(command_line))),
        "mc" => Some(mc::run(command_line)),
        "curl" => Some(curl::run(command_line)),
        _ => None,
    }
}

/// Guesses whether a container's arguments are meant for `minio` or for `mc`. This is needed because one Cairn image
/// replaces both of MinIO's images, `minio/minio` and `minio/mc`. Returns `None` if the first argument is itself a
/// program, such as `sh`.
fn implied_program(arguments: &[OsString]) -> Option<&'static str> {
    let words = || arguments.iter().filter_map(|argument| argument.to_str());
    let owner = |word: &str| match word {
        "server" | "gateway" => Some("minio"),
        word => mc::has_command(word).then_some("mc"),
    };
    match words().next() {
        Some(first) if !first.starts_with('-') => owner(first),
        _ => words().find_map(owner).or(Some("minio")),
    }
}

#[cfg(test)]
mod tests {
    use super::implied_program;

    #[test]
    fn the_entry_point_finds_the_program_from_the_arguments() {
        for (line, program) in [
            ("", Some("minio")),
            ("--certs-dir /certs server /data", Some("minio")),
            ("--insecure ls server", Some("mc")),
            ("mb local/server", Some("mc")),
            ("minio server /data", None),
            ("sh -c ls", None),
        ] {
            let arguments: Vec<_> = line.split_whitespace().map(Into::into).collect();
            assert_eq!(implied_program(&arguments), program, "{line}");
        }
    }
}
