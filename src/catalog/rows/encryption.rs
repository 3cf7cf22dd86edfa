//! Encryption of a body.

use bytes::Bytes;
use cairn_types::record::{record, record_enum};

record_enum! {
    /// Says who manages the wrapping key. A body is encrypted with a data key, and the data key is encrypted with the
    /// wrapping key.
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
    /// Everything needed to decrypt a body, except for the wrapping key.
    #[derive(Eq)]
    pub struct Encryption {
        1 => pub mode: EncryptionMode,
        /// ARN of the wrapping key in the key service. Empty if the mode uses no key service.
        2 => pub key_id: String,
        3 => pub key_version: u64,
        /// The data key, encrypted with the wrapping key. With a key service, `key_id` and `key_version` identify the
        /// wrapping key.
        4 => pub wrapped_data_key: Bytes,
        /// Random bytes chosen for the object. They are an input to the derivation of every key that encrypts its data.
        5 => pub encryption_id: Bytes,
        /// A value derived from the customer's key (SSE-C). It shows whether a request sends the key that the object
        /// was written with, and does not reveal that key.
        6 => pub customer_verifier: Bytes,
        /// `x-amz-server-side-encryption-bucket-key-enabled`.
        7 => pub bucket_key: bool,
        /// Decoded `x-amz-server-side-encryption-context`: bytes that the writer wants authenticated together with the
        /// data key.
        8 => pub context: Bytes,
    }
}
