//! Asks a MinIO for its users, groups, policies and service accounts.

use cairn_runtime::boxed;

use crate::call::Call;
use crate::error::CallError;
use crate::limits::IDENTITY_EXPORT_BYTES_MAX;
use crate::operation::Reading;
use crate::server::Server;

impl Server {
    /// Returns the export as a ZIP file, which holds every secret in plain text. Returns `None` for other vendors.
    #[boxed]
    pub async fn minio_identities(&self) -> Result<Option<Vec<u8>>, CallError> {
        // Behind a proxy, only a call to a bucket shows the vendor.
        let first = self.list_buckets().await?.first().and_then(|name| self.bucket(name).ok());
        if !first.unwrap_or_else(|| self.service()).is_minio().await? {
            return Ok(None);
        }
        // The call behind `mc admin cluster iam export`. It needs the right `admin:ExportIAM`.
        self.service().fetch(&Call::read(Reading::MinioIdentities, ""), IDENTITY_EXPORT_BYTES_MAX).await.map(Some)
    }
}
