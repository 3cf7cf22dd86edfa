//! The files and the settings of the two container images, `cairn` and `cairn-minio`.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use serde_json::{Value, json};

use super::debian::{Debian, PROGRAM_PACKAGES, SHELL_PACKAGES};
use crate::architecture::Architecture;
use crate::tree::{Entry, Tree, read};
use crate::{VERSION, command};

#[derive(Clone, Copy)]
pub(crate) enum Image {
    Cairn,
    /// A drop-in replacement for MinIO's image.
    CairnMinio,
}

impl Image {
    /// Returns the file name of the image's archive.
    pub(crate) fn archive(self, architecture: Architecture) -> String {
        format!("{}-{}.tar", self.name(), architecture.name())
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Cairn => "cairn",
            Self::CairnMinio => "cairn-minio",
        }
    }

    pub(super) fn settings(self) -> Value {
        let mut settings = match self {
            Self::Cairn => json!({
                "User": "65532:65532",
                "Entrypoint": ["/usr/bin/cairn"],
                "Cmd": ["server", "--data", "/data", "--listen", "0.0.0.0:9000"],
                "ExposedPorts": {"9000/tcp": {}, "9001/tcp": {}},
            }),
            // This image starts as root, so that `minio` can change the owner of a volume. `minio` then switches to an
            // ordinary user.
            Self::CairnMinio => json!({
                "Entrypoint": ["/usr/bin/docker-entrypoint.sh"],
                "ExposedPorts": {"9000/tcp": {}, "9001/tcp": {}},
                "Volumes": {"/data": {}},
            }),
        };
        settings["Env"] = json!(["PATH=/usr/local/bin:/usr/bin"]);
        settings["Labels"] =
            json!({"org.opencontainers.image.title": self.name(), "org.opencontainers.image.version": VERSION});
        settings
    }
}

/// Returns the layer that both images share: the stripped binary, and everything that it needs to run.
pub(super) fn program(debian: &Debian, binary: &Path) -> Result<Tree> {
    let stripped = debian.scratch().join("cairn");
    let mut strip = Command::new(debian.architecture.tool("strip"));
    // Remove the build id too. It is a hash of the binary before stripping, so it can differ between two builds whose
    // stripped code is identical.
    command::run(strip.args(["--remove-section=.note.gnu.build-id", "-o"]).arg(&stripped).arg(binary))?;

    let mut tree = Tree::default();
    tree.add("usr/bin/cairn", Entry::Program(read(&stripped)?));
    debian.add_libraries(&mut tree, &stripped)?;
    debian.add_notices(&mut tree, PROGRAM_PACKAGES)?;
    let (loader, library) = match debian.architecture {
        Architecture::Amd64 => ("lib64/ld-linux-x86-64.so.2", "../usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2"),
        Architecture::Arm64 => ("lib/ld-linux-aarch64.so.1", "../usr/lib/aarch64-linux-gnu/ld-linux-aarch64.so.1"),
    };
    tree.add(loader, Entry::Link(library));
    tree.add("etc/ssl/certs/ca-certificates.crt", Entry::File(debian.authorities()?));
    tree.add("etc/os-release", Entry::File(read(&debian.file("lib/os-release")?)?));
    tree.add("etc/nsswitch.conf", Entry::File("hosts: files dns\n".into()));
    tree.add("etc/passwd", Entry::File("root:x:0:0::/root:\ncairn:x:65532:65532::/tmp:\n".into()));
    tree.add("etc/group", Entry::File("root:x:0:\ncairn:x:65532:\n".into()));
    // A new volume inherits the mode of its mount point, so any user can write to a volume on /data.
    tree.add("data", Entry::SharedFolder);
    tree.add("tmp", Entry::SharedFolder);
    Ok(tree)
}

/// Returns the second layer of the image `cairn-minio`. It has a shell, the given commands of BusyBox, and links to
/// `cairn` under other names, such as `minio` and `mc`.
pub(super) fn shell(debian: &Debian, busybox_commands: &[String]) -> Result<Tree> {
    let mut tree = Tree::default();
    for name in busybox_commands {
        tree.add(format!("usr/bin/{name}"), Entry::Link("busybox"));
    }
    for name in ["bash", "busybox"] {
        let program = debian.file(&format!("bin/{name}"))?;
        tree.add(format!("usr/bin/{name}"), Entry::Program(read(&program)?));
        debian.add_libraries(&mut tree, &program)?;
    }
    debian.add_notices(&mut tree, SHELL_PACKAGES)?;
    // In MinIO's image `sh` is bash. People rely on that: `mkdir /data/{a,b}`, health checks with /dev/tcp.
    tree.add("usr/bin/sh", Entry::Link("bash"));
    for path in ["usr/bin/minio", "usr/bin/mc", "usr/bin/curl", "usr/bin/docker-entrypoint.sh", "opt/bin/minio"] {
        tree.add(path, Entry::Link("/usr/bin/cairn"));
    }
    tree.add("bin", Entry::Link("usr/bin"));
    tree.add("root", Entry::Folder);
    Ok(tree)
}
