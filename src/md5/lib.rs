//! MD5 of several bodies at once.
//!
//! A vector instruction computes on several values at once, each in its own *lane*. A single MD5 cannot use more than
//! one lane, because every step needs the result of the previous one. But the steps are the same for all bodies, so
//! eight bodies are hashed together, each in its own lane. With AVX-512 this takes only slightly longer than hashing
//! one body. With AVX2 it takes half as long as hashing the eight bodies one after the other.
//!
//! # Invariants
//! Every digest is the MD5 of RFC 1321 over the bytes of its body. It depends neither on the other bodies nor on how
//! the bytes were cut into pieces.
//!
//! # Not here
//! `cairn-objects` decides which bodies are hashed together, and when.

mod block;
mod lane;
mod lanes;

pub use lane::Md5Lane;
pub use lanes::{LANES, update_all};
