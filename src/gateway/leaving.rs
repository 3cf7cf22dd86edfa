//! Stops a gateway behind a load balancer without failing a request.
//!
//! A request fails if the gateway closes a connection while the request is on its way. So after the stop has begun, the
//! gateway goes on accepting connections for a time called the *delay*. Every answer now says `Connection: close`, so
//! that the client sends no further request on that connection. An idle connection gets no such answer. The gateway
//! closes that connection once it has been idle for the length of the delay.

use std::sync::OnceLock;
use std::time::Duration;

use cairn_http_server::connections::Connection;
use cairn_runtime::net::Listener;
use cairn_runtime::{Clock, watch};
use http::header::CONNECTION;
use http::{HeaderValue, Response};

use crate::limits::LAST_ACCEPT_WAIT;

pub(crate) struct Leaving {
    clock: Clock,
    /// How long the gateway goes on accepting connections. Set when the stop begins. Every answer checks this field, so
    /// it is kept outside the channel `has_begun`, which takes a lock on each read.
    delay: OnceLock<Duration>,
    has_begun: watch::Sender<bool>,
}

impl Leaving {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { clock, delay: OnceLock::new(), has_begun: watch::Sender::new(false) }
    }

    /// Begins the stop. Later calls change nothing.
    pub(crate) fn begin(&self, delay: Duration) {
        self.delay.get_or_init(|| delay);
        self.has_begun.send_replace(true);
    }

    /// Makes `response` the last one of its connection if the stop has begun.
    pub(crate) fn mark_last<B>(&self, mut response: Response<B>) -> Response<B> {
        if self.delay.get().is_some() {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }

    /// Waits until `listener` may be closed. The caller must go on accepting connections meanwhile.
    pub(crate) async fn until_listener_may_close(&self, listener: &dyn Listener) {
        let Some(delay) = self.until_begun().await else { return };
        self.clock.sleep(delay).await;
        if let Err(error) = listener.ignore_new_clients() {
            tracing::info!(%error, "a client that connects at the moment when the S3 port closes may be cut off");
        }
        self.clock.sleep(LAST_ACCEPT_WAIT).await;
    }

    /// Waits until `connection` may be closed after its current request.
    pub(crate) async fn until_connection_may_close(&self, connection: &Connection) {
        if let Some(delay) = self.until_begun().await {
            connection.until_idle_for(delay).await;
        }
    }

    /// Waits until a client that asks again will reach another gateway.
    pub(crate) async fn until_delay_is_over(&self) {
        self.clock.sleep(self.until_begun().await.unwrap_or_default()).await;
    }

    /// Waits until the stop begins. Returns the delay, or `None` for a stop without a delay.
    async fn until_begun(&self) -> Option<Duration> {
        // The wait cannot fail: `self` holds the sender.
        let _ = self.has_begun.subscribe().wait_for(|has_begun| *has_begun).await;
        self.delay.get().copied().filter(|delay| !delay.is_zero())
    }
}
