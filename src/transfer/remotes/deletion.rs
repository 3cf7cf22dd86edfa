//! Checks a delete that was answered with an empty 200. Supabase confirms a delete so, and a broken proxy can give the
//! same answer without passing the request on.

use cairn_runtime::boxed;

use crate::bucket::RemoteBucket;
use crate::call::Call;
use crate::error::{CallError, Fault, Refusal};
use crate::operation::Reading;

impl RemoteBucket {
    /// Fails unless the server says that the object, version or upload of `delete` does not exist.
    #[boxed]
    pub(crate) async fn require_deleted(&self, delete: &Call<'_>) -> Result<(), CallError> {
        // Only the abort of an upload has a parameter.
        let read = if delete.query.is_empty() {
            Call::get(delete.key).version(delete.version_id).header("range", "bytes=0-0")
        } else {
            Call { query: delete.query.clone(), ..Call::read(Reading::ListParts, delete.key) }
        };
        match self.open(&read).await {
            // The version is a delete marker, and still there.
            Err(CallError::Refused(Refusal { status: 405, .. })) => Err(unconfirmed()),
            Err(error) if error.fault() == Fault::Missing => Ok(()),
            _ => Err(unconfirmed()),
        }
    }
}

fn unconfirmed() -> CallError {
    CallError::Other("the server answers a delete with 200, but a read does not confirm the delete".to_owned())
}
