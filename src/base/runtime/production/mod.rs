//! The production implementations of this crate's interfaces, built on tokio, direct I/O, TCP and RocksDB.

mod clock;
mod disk;
mod files;
mod foreign_file;
mod kv;
mod network;
mod resolver;
mod runtime;
mod small_process;

pub use disk::{OpenDiskError, RealDisk};
pub(crate) use files::RealFiles;
pub use foreign_file::{FileKind, FileStatus, ForeignFile};
pub use kv::{KvBudget, KvProfile, OpenKvError, RocksKv};
pub use network::TcpNetwork;
pub use runtime::{ProductionRuntime, RuntimeError, stop_requested, system_entropy};
pub(crate) use small_process::begin_thread;
pub use small_process::declare_small_process;
