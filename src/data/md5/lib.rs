//! MD5 of several bodies at once.
//!
//! A vector instruction computes on several values at once, each in its own *lane*. A single MD5 cannot use more than
//! one lane, because every step needs the result of the previous one. But the steps are the same for all bodies, so
//! eight bodies are hashed together, each in its own lane. With AVX-512 this takes about as long as hashing one body,
//! and with AVX2 half as long again.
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
#[cfg(target_arch = "x86_64")]
mod x86;

pub use lane::Md5Lane;
pub use lanes::{LANES, update_all};
