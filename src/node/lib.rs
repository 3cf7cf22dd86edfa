//! The roles. A role is a kind of process, such as gateway or storage node. Each role has a `start` function that
//! builds its components; `cairn-process` runs and stops them.

mod catch_up;
mod descriptors;
mod directory_use;
mod disk_orders;
mod disks;
mod embedded;
mod epoch_guard;
mod examine;
mod finder;
pub mod format0;
pub mod founding;
pub mod gateway;
mod given_up;
mod local_disks;
mod marker;
mod member_changes;
mod members;
pub mod metadata;
mod metadata_nodes;
mod minio_pages;
mod open_member;
mod process;
pub mod register;
mod registered_node;
mod reopening;
pub mod replicator;
mod restore_watch;
mod rights;
pub mod root_key;
mod s3_edge;
mod status;
pub mod storage;
mod survey;
mod trust;
mod upgrade;
mod weak_secrets;

pub use embedded::{open_metadata, start_server};
pub use examine::examine;
pub use finder::find;
pub use members::{RunningMembers, member_profile};
pub use metadata_nodes::add_metadata_node;
pub use process::{Process, Stop};
pub use survey::Survey;
pub use trust::Trust;
