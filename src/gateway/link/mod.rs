//! The link between regions: calls as HTTPS requests to the S3 port (`docs/formats/link.md`).
//!
//! `client` sends calls and `server` answers them; `wire` holds what both must agree on. `joining` links two clusters
//! that do not know each other yet.
//!
//! # Invariants
//! A link key is sent and accepted only over TLS, and only after the caller has checked the server's certificate
//! against the pinned CA. The key gives access only to the services in [`Gateway::link_service`]. A removed region is
//! refused within 5 s, even during a call. X5: link keys and the link CA are stored encrypted with the cluster key, and
//! are never logged.
//!
//! # Limits
//! The `LINK_` constants in [`crate::limits`] and in [`cairn_replication::limits`].

mod client;
mod contact;
mod joining;
mod peer;
mod secrets;
mod server;
#[cfg(test)]
mod tests;
mod token;
mod wire;

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_replication::link::{LinkBody, LinkError, LinkService, empty_body};
use cairn_replication::regions::Region;

pub(crate) use client::HttpLink;
pub(crate) use contact::{CheckedContact, endpoint_urls, is_region_name, pinned_cas};
pub(crate) use joining::{JoinError, OwnContact, invite, join, own_number};
pub(crate) use secrets::LinkSecrets;
pub(crate) use server::{LinkPort, answer_call, is_call};
pub(crate) use token::Token;

use crate::gateway::Gateway;

/// The service that does nothing. A call shows whether the link works.
pub(crate) const HELLO: &str = "hello";

impl Gateway {
    /// Returns the service that answers the calls of linked regions to `name`.
    pub fn link_service(&self, name: &str) -> Option<Arc<dyn LinkService>> {
        Some(match name {
            HELLO => Arc::new(Hello),
            cairn_replication::site::SERVICE => self.replication().sites.service(),
            crate::admin::replication::SERVICE => Arc::new(crate::admin::replication::PeerService::new(self.clone())),
            crate::failover::SERVICE => Arc::new(crate::failover::HomeService::new(self.clone())),
            #[cfg(test)]
            "echo" => Arc::new(tests::Echo(self.clone())),
            _ => return None,
        })
    }
}

struct Hello;

#[async_trait]
impl LinkService for Hello {
    async fn serve(&self, _: &Region, _: Bytes, _: LinkBody) -> Result<(Bytes, LinkBody), LinkError> {
        Ok((Bytes::new(), empty_body()))
    }
}
