//! Encryption of a body.

use bytes::Bytes;
use cairn_types::record::{record, record_enum};

record_enum! {
    /// The party that manages the key that encrypts the data key.
    pub enum EncryptionMode {
        /// Cairn (`AES256`).
        1 => Managed,
        /// A key service (`aws:kms`).
        2 => Kms,
        /// A key service, with two layers of encryption (`aws:kms:dsse`).
        3 => KmsDual,
        /// The customer, who sends the key with every request (SSE-C).
        4 => Customer,
    }
}

record! {
    /// Everything needed to decrypt a body, except for the key itself.
    #[derive(Eq)]
    pub struct Encryption {
        1 => pub mode: EncryptionMode,
        2 => pub key_id: String,
        3 => pub key_version: u64,
        /// The data key, encrypted with the key identified by `key_id` and `key_version`.
        4 => pub wrapped_data_key: Bytes,
        /// Random bytes chosen for the object. They are an input to the derivation of every key that encrypts its data.
        5 => pub encryption_id: Bytes,
        /// Used to check that a customer's key is the one that the object was written with. Does not reveal the key.
        6 => pub customer_verifier: Bytes,
        /// `x-amz-server-side-encryption-bucket-key-enabled`.
        7 => pub bucket_key: bool,
        /// Decoded `x-amz-server-side-encryption-context`: bytes that the writer wants authenticated together with the
        /// data key.
        8 => pub context: Bytes,
    }
}
