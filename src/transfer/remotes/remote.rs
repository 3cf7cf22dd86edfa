//! One remote: its stored settings, and its client.

use std::num::NonZeroU64;

use bytes::Bytes;
use cairn_http_client::Trust;
use cairn_runtime::Context;
use cairn_s3::auth::SecretKey;
use cairn_types::ClusterId;
use cairn_types::record::{record, record_enum};

use crate::bucket::RemoteBucket;
use crate::server::{ListingStyle, Server, ServerSettings, trust};
use crate::store::RemoteError;
use crate::throttle::Rates;

record_enum! {
    pub enum RemoteKind {
        1 => S3,
        /// A container of Azure Blob Storage. Its secret is the SAS URL.
        2 => Azure,
    }
}

record! {
    pub struct RemoteRow {
        1 => pub kind: RemoteKind,
        /// Scheme, host and port. For Azure, the container's URL without the query.
        2 => pub endpoint: String,
        3 => pub region: String,
        4 => pub virtual_hosted: bool,
        5 => pub listing: ListingStyle,
        /// The certificates of a private authority as PEM.
        6 => pub authority: String,
        7 => pub access_key: String,
        /// Encrypted with the cluster key, for this name, endpoint and access key.
        8 => pub wrapped_secret: Bytes,
        /// The bucket with which the keys are checked. If empty, the check lists the buckets.
        9 => pub check_bucket: String,
        /// Limits for replication to this remote. 0 means unlimited.
        10 => pub bytes_per_second: u64,
        11 => pub requests_per_second: u64,
        /// The path of a file with the keys, from format 3 on. The access key and the secret are then empty.
        12 => pub credentials_file: String,
    }
}

impl RemoteRow {
    pub fn rates(&self) -> Rates {
        Rates {
            bytes_per_second: NonZeroU64::new(self.bytes_per_second),
            requests_per_second: NonZeroU64::new(self.requests_per_second),
        }
    }

    pub fn trust(&self) -> Trust {
        trust(&self.authority)
    }

    pub(crate) fn server(&self, context: &Context, secret: &SecretKey, sender: ClusterId) -> Result<Server, String> {
        let Self { endpoint, region, virtual_hosted, listing, authority, access_key, credentials_file, .. } =
            self.clone();
        let secret = SecretKey::new(secret.expose().to_owned());
        Server::new(
            context,
            ServerSettings {
                endpoint,
                region,
                virtual_hosted,
                listing,
                authority,
                access_key,
                secret,
                credentials_file,
            },
        )
        .map(|server| server.called_by(sender))
    }
}

/// A remote with the settings that it had when it was looked up. Look it up again for each piece of work.
pub struct Remote {
    pub name: String,
    pub row: RemoteRow,
    /// The secret key, or the SAS URL.
    pub secret: SecretKey,
    server: Option<Server>,
}

impl Remote {
    pub(crate) fn new(
        context: &Context,
        name: String,
        row: RemoteRow,
        secret: SecretKey,
        sender: ClusterId,
    ) -> Result<Self, RemoteError> {
        match (row.kind == RemoteKind::S3).then(|| row.server(context, &secret, sender)).transpose() {
            Ok(server) => Ok(Self { name, row, secret, server }),
            Err(reason) => Err(RemoteError::Unusable { name, reason }),
        }
    }

    pub fn server(&self) -> Result<&Server, RemoteError> {
        self.server.as_ref().ok_or_else(|| self.unusable("it is an Azure container, not an S3 server".to_owned()))
    }

    pub fn bucket(&self, name: &str) -> Result<RemoteBucket, RemoteError> {
        self.server()?.bucket(name).map_err(|reason| self.unusable(reason))
    }

    fn unusable(&self, reason: String) -> RemoteError {
        RemoteError::Unusable { name: self.name.clone(), reason }
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;

    use super::{ListingStyle, RemoteKind, RemoteRow};

    #[test]
    fn a_stored_remote_keeps_its_layout() {
        let stored =
            &b"\x08\x02\x12\x01e\x1a\x01r\x20\x01\x28\x03\x32\x01c\x3a\x01a\x42\x01w\x4a\x01b\x50\x05\x58\x06"[..];
        let row = RemoteRow::decode(stored).unwrap();
        assert_eq!((row.kind, row.virtual_hosted, row.listing), (RemoteKind::Azure, true, ListingStyle::Folders));
        assert_eq!(
            [&row.endpoint, &row.region, &row.authority, &row.access_key, &row.check_bucket],
            ["e", "r", "c", "a", "b"]
        );
        assert_eq!((&row.wrapped_secret[..], row.bytes_per_second, row.requests_per_second), (&b"w"[..], 5, 6));
        assert_eq!(row.encode(), stored);
    }
}
