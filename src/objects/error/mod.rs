//! One error type for each family of operations. Each type translates shard refusals into its own variants.

mod arrival;
mod bucket;
mod delete;
mod list;
mod lookup;
mod put;
mod read;
mod reencode;
mod stage;
mod update;
mod upload;

pub use arrival::ArrivalError;
pub use bucket::BucketRefusal;
pub use delete::DeleteError;
pub use list::ListError;
pub use lookup::LookupError;
pub use put::PutError;
pub use read::ReadError;
pub use reencode::ReencodeError;
pub use stage::{BlobError, StageError};
pub use update::UpdateError;
pub use upload::UploadError;
