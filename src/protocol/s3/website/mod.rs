//! Websites: the document of `?website`, the requests of the website port, its redirects and its error pages.
//!
//! # Invariants
//!
//! A visitor's path never changes the host of a redirect, and never becomes markup in a page.
//!
//! # Not here
//!
//! The order in which rules and objects are tried (`src/gateway/operations/website.rs`).

mod configuration;
mod error_page;
mod oss;
mod redirect;
mod request;

pub use configuration::{Pages, Website};
pub use error_page::{error_page, mark_as_error};
pub use oss::{Mirror, MirrorRequest, OssWebsite, Rewrite, Routing, WithoutSlash};
pub use redirect::{Redirect, redirect_to};
pub use request::{PageRequest, WebsiteRequest};

#[cfg(test)]
mod tests;
