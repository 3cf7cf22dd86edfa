//! Encodes a blob into `k` data fragments and `m` parity fragments with a Reed–Solomon code, and restores the blob from
//! any `k` of them. Also computes the digests of cells.
//!
//! # Invariants
//! The same blob id, geometry and bytes give the same fragments and digests on every machine and in every version
//! (`docs/internals/formats/erasure.md`, golden vectors in the tests). A cell matches its digest only at its own
//! position, because the seed of its digest depends on blob, stripe and index.
//!
//! # Limits
//! [`limits`]: cells of 64 KiB, blobs of at most 64 MiB. Nothing is allocated per stripe.
//!
//! # Not here
//! Choosing the disks (`cairn-placement`), moving fragments to and from them (`cairn-storage`), and handling blobs with
//! too few readable fragments (`cairn-objects`).

mod blob_encoder;
mod cell_digest;
mod codec;
mod decode_matrix;
mod field;
mod layout;
pub mod limits;
mod reed_solomon;

pub use blob_encoder::{BlobEncoder, EncodedBlob, EncodedFragment, EncoderError};
pub use cell_digest::{cell_digest, cell_seed};
pub use codec::{Codec, ReconstructError};
pub use layout::{BlobLayout, CellSlice, CellSlices, LayoutError, StripeNumber};
pub use reed_solomon::codec;

#[cfg(test)]
mod properties;
