//! The console: the page in `web/`, and the routes of its port (`docs/internals/design/console.md`).
//!
//! Start with `routes.rs`. The page sends ordinary S3, IAM and admin requests. This crate signs each with the temporary
//! credentials of the sign-in, and hands it to the code that serves all other clients.
//!
//! # Invariants
//! This crate decides no right. No secret key of a sign-in or link leaves the gateways. Every answer of S3 passes
//! `content.rs`, so stored content never runs in the console's origin.
//!
//! # Limits
//! `limits.rs`.
//!
//! # Not here
//! Connections (`cairn-gateway`), tokens (`cairn-model`), and the calls to an OIDC provider (`cairn-iam`).

mod assets;
mod attempts;
mod backup;
mod content;
mod edit;
mod effects;
mod forward;
mod json;
mod limits;
mod links;
mod manual;
mod memory;
mod places;
mod reach;
mod rights;
mod routes;
mod session;
mod sign_in;
mod stranger;
mod target;
mod zip;

pub use routes::Console;
