//! Tells the operator of `cairn server` how to use it: in the file `env.sh`, and in the message of the start.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use cairn_config::ServerConfig;
use cairn_directories as directories;
use cairn_directories::credentials::ROOT_PAIR_FILE;
use cairn_directories::shell_file::{ShellFile, quoted};
use cairn_runtime::{Context, files};

use super::examine::in_directory;

/// Longest delay of the start by one slow disk.
const WRITE_WAIT_MAX: Duration = Duration::from_secs(2);

/// Writes `env.sh` into the first of the `readable` directories that takes it, and returns its path.
pub(super) async fn write_shell_file(
    context: &Context,
    config: &ServerConfig,
    region: &str,
    is_rehearsal: bool,
    readable: &[PathBuf],
) -> Option<PathBuf> {
    for directory in readable {
        let file = shell_file(config, region, is_rehearsal);
        // A directory without a claim may be the mount point of a missing disk.
        let write = in_directory(directory, move |directory| {
            directories::known_claim(directory)?.map(|_| file.write(directory)).transpose()
        });
        match context.clock.within(WRITE_WAIT_MAX, write).await {
            Ok(Ok(Some(path))) => return Some(path),
            Ok(Err(error)) => tracing::warn!("{error:#}"),
            Ok(Ok(None)) | Err(_) => {}
        }
    }
    None
}

fn shell_file(config: &ServerConfig, region: &str, is_rehearsal: bool) -> ShellFile {
    let has_tls = !config.s3.certificates.is_empty();
    // Only TLS needs the public name. For a rehearsal, that name would lead to the real server.
    let public = config.s3.console.public_url.as_ref().filter(|_| has_tls && !is_rehearsal);
    let public = public.map(|url| format!("{}://{}", url.scheme, url.host));
    ShellFile {
        s3_url: public.unwrap_or_else(|| local_url(config.s3.listen, has_tls)),
        admin_url: local_url(config.common.admin_listen, !config.common.admin_certificates.is_empty()),
        region: region.to_owned(),
        certificates: None,
    }
}

/// Returns the URL under which a program on this machine reaches a port. Few certificates name an IP address.
fn local_url(mut address: SocketAddr, has_tls: bool) -> String {
    if address.ip().is_unspecified() {
        address.set_ip(if address.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    if !has_tls {
        format!("http://{address}")
    } else if address.ip() == Ipv4Addr::LOCALHOST || address.ip() == Ipv6Addr::LOCALHOST {
        format!("https://localhost:{}", address.port())
    } else {
        format!("https://{address}")
    }
}

/// Prints where the key pair is, and the first commands.
pub(super) fn print_first_steps(config: &ServerConfig, data: &[PathBuf], shell_file: Option<PathBuf>) {
    let file = data.iter().map(|directory| directory.join(ROOT_PAIR_FILE)).find(|file| files::exists(file));
    match file {
        Some(file) => println!("the root key pair is in {}", file.display()),
        None if config.root.access_key.is_some() || config.root.access_key_file.is_some() => {}
        None => println!(
            "the root key pair is not on these disks: use your copy, or make a new pair with `cairn admin root-key`"
        ),
    }
    if let Some(path) = shell_file {
        println!("to use `aws` and `cairn admin`, run in another terminal:");
        println!("  . {}", quoted(&path.to_string_lossy()));
        println!("  aws s3 mb s3://first && aws s3 cp /etc/hostname s3://first/hello && cairn admin status");
    }
}

#[cfg(test)]
mod tests {
    use super::local_url;

    #[test]
    fn a_port_on_all_addresses_is_reached_through_loopback() {
        let url = |address: &str, has_tls| local_url(address.parse().unwrap(), has_tls);
        assert_eq!(url("0.0.0.0:9000", false), "http://127.0.0.1:9000");
        assert_eq!(url("[::]:9000", false), "http://[::1]:9000");
        assert_eq!(url("0.0.0.0:9000", true), "https://localhost:9000");
        assert_eq!(url("10.0.0.7:9000", true), "https://10.0.0.7:9000");
    }
}
