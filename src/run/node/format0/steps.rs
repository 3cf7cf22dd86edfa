//! The instructions for the first start of a converted cluster.
//!
//! They are the only record of the names that the certificates need. So they are kept in a file of the new member,
//! which moves into place together with it, and a repeated conversion shows them again.

use std::path::{Path, PathBuf};

use anyhow::Result;
use cairn_directories::METADATA;
use cairn_directories::credentials;
use cairn_runtime::files;
use cairn_types::Role;

use super::root_rows::NamedNode;

fn file_in(directory: &Path) -> PathBuf {
    directory.join(METADATA).join("steps-after-conversion.txt")
}

/// Durably stores the instructions with the member in `directory`.
pub(super) fn keep(directory: &Path, steps: &str) -> Result<()> {
    credentials::write_private(&file_in(directory), steps)
}

/// Returns the instructions, if the member in `directory` was made by a conversion.
pub(super) fn kept(directory: &Path) -> Option<String> {
    files::read_to_string(&file_in(directory)).ok()
}

/// Returns the instructions. `nodes` begins with the node that has the metadata, in `directory`, and is empty for a
/// `cairn server`.
pub(super) fn describe(directory: &Path, nodes: &[NamedNode]) -> String {
    let (replaced, nodes): (Vec<_>, Vec<_>) = nodes.iter().partition(|node| node.is_replaced);
    let Some((first, others)) = nodes.split_first() else { return "start the server\n".to_owned() };
    let mut text = "\n1. The processes now know each other by certificates. Make them once:\n".to_owned();
    text += "     cairn cluster cert init\n";
    for role in [Role::Metadata, Role::Storage, Role::Gateway] {
        let names: Vec<&str> = nodes.iter().filter(|node| node.role == role).map(|node| node.name.as_str()).collect();
        if !names.is_empty() {
            text += &format!("     cairn cluster cert issue {role} {}\n", names.join(" "));
        }
    }
    text += "2. Copy each folder to its process, and name it in the setting `certificates`:\n";
    text.extend(
        nodes.iter().map(|node| format!("     certificates/{} for {} {}\n", node.name, node.role, node.address)),
    );
    text += &format!("3. Start all processes. {} needs {}.\n", first.name, directory.display());
    text += "   Any other metadata node needs an empty directory, or one that this command has seen.\n";
    text += "4. Give the metadata its other copies back, and then finish the upgrade:\n";
    let operator = format!("--metadata {} --certificates certificates/operator", first.address);
    for node in others.iter().filter(|node| node.role == Role::Metadata) {
        text += &format!("     cairn admin metadata add {} --endpoint GATEWAY_ADMIN_URL {operator}\n", node.address);
    }
    text += &format!("     cairn cluster upgrade finish {operator}\n");
    for NamedNode { id, name, address, .. } in replaced {
        text += &format!(
            "\nNode {id} ran at {address} before another storage node did. If its disks are gone, run \
             `cairn admin node remove {id}` before you finish the upgrade. If they are in use, their process needs a \
             certificate with the name {name}.\n",
            id = id.0
        );
    }
    text
}
