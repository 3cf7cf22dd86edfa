//! Server side of calls: services, and the router that finds them.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_runtime::Instant;
use cairn_types::ErrorKind;

use crate::message::{Failure, Message};
use crate::security::{Caller, Security};

/// A service that answers calls.
#[async_trait]
pub trait Handler: Send + Sync + 'static {
    /// Answers one call. `method` does not include the service's name. The caller gives up at `deadline`, but the
    /// handler keeps running. A handler that waits must therefore check the deadline itself.
    async fn handle(
        &self,
        caller: &Caller,
        method: &str,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, Failure>;
}

/// The services of a process by name; cheap to clone.
#[derive(Clone)]
pub struct Router {
    pub(crate) security: Security,
    services: Arc<BTreeMap<&'static str, Arc<dyn Handler>>>,
}

impl Router {
    /// Creates a router without services. `security` decides who may connect and call.
    pub fn new(security: Security) -> Self {
        Self { security, services: Arc::default() }
    }

    #[must_use]
    pub fn with(mut self, name: &'static str, service: Arc<dyn Handler>) -> Self {
        Arc::make_mut(&mut self.services).insert(name, service);
        self
    }

    /// Passes a call on to the service that `path` names, for instance `metadata/submit`.
    pub(crate) async fn handle(
        &self,
        caller: &Caller,
        path: &str,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, Failure> {
        let unknown = || Failure::plain(ErrorKind::Invalid, "no such method on this node");
        let (name, method) = path.split_once('/').ok_or_else(unknown)?;
        let answer = self.services.get(name).ok_or_else(unknown)?.handle(caller, method, message, deadline).await?;
        // An oversized answer would make the caller drop the connection. Send a failure that explains the problem
        // instead.
        answer.check_size().map_err(|refused| Failure::plain(ErrorKind::Bug, refused.text))?;
        Ok(answer)
    }
}
