//! Keeps the connections to a NATS, AMQP or Redis server.
//!
//! A batch owns its connection, and returns it only after every acknowledgement has arrived. So a failed or cancelled
//! batch closes its connection, and no batch can read the answers of another.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use cairn_runtime::net::BoxStream;
use cairn_runtime::{Context, Instant};
use cairn_types::{Address, Host};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::sync::Semaphore;
use tokio_rustls::TlsConnector;

use crate::limits::{ACKNOWLEDGEMENT_WAIT_MAX, ANSWER_BYTES_MAX, CONNECTIONS_MAX, IDLE_MAX, SERVER_WAIT_MAX};
use crate::{Message, PublishError, Publisher, Settings, no_acknowledgement};

/// A connection after its login.
#[async_trait]
pub(crate) trait Session: Send {
    /// Sends the messages, and sets `acknowledged[i]` when the server has taken `messages[i]`.
    async fn publish(&mut self, messages: &[Message], acknowledged: &mut [bool]) -> Result<(), Failure>;
}

pub(crate) type Opening<'a> = BoxFuture<'a, Result<Box<dyn Session>, Failure>>;
/// Connects to one server of a target, and logs in.
type Open = for<'a> fn(&'a Broker, &'a Address) -> Opening<'a>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error("the connection failed: {0}")]
    Broken(#[from] io::Error),
    #[error("the server refused: {0}")]
    Refused(String),
    #[error("the server speaks another protocol: check the port, and whether it needs TLS")]
    Protocol,
}

pub(crate) struct Broker {
    pub(crate) context: Context,
    pub(crate) settings: Arc<Settings>,
    servers: Vec<Address>,
    tls: Option<Arc<ClientConfig>>,
    open: Open,
    /// The index of the server that is tried first.
    preferred: AtomicUsize,
    places: Semaphore,
    idle: Mutex<Vec<Idle>>,
}

struct Idle {
    session: Box<dyn Session>,
    usable_until: Instant,
}

impl Broker {
    pub(crate) fn new(context: &Context, settings: &Settings, open: Open) -> Result<Self, String> {
        let servers = settings.servers.iter().map(|server| server.parse::<Address>());
        Ok(Self {
            context: context.clone(),
            settings: Arc::new(settings.clone()),
            servers: servers.collect::<Result<_, _>>().map_err(|error| error.to_string())?,
            tls: settings.tls_config()?,
            open,
            preferred: AtomicUsize::new(0),
            places: Semaphore::new(CONNECTIONS_MAX),
            idle: Mutex::default(),
        })
    }

    pub(crate) async fn connect(&self, server: &Address) -> Result<Wire, Failure> {
        Ok(Wire(BufReader::new(self.context.net.connect(server).await?)))
    }

    /// Starts TLS if the target has it.
    pub(crate) async fn secure(&self, wire: Wire, server: &Address) -> Result<Wire, Failure> {
        let Some(config) = self.tls.clone() else { return Ok(wire) };
        let name = match server.host() {
            Host::Ip(ip) => ServerName::from(*ip),
            Host::Name(name) => ServerName::try_from(name.to_string()).map_err(io::Error::other)?,
        };
        Ok(Wire(BufReader::new(Box::new(TlsConnector::from(config).connect(name, wire.0).await?))))
    }

    async fn send(&self, messages: &[Message], acknowledged: &mut [bool]) -> Result<(), Failure> {
        let _place = self.places.acquire().await;
        if let Some(session) = self.take_idle() {
            match self.send_over(session, messages, acknowledged).await {
                // The server may have closed the connection while it was idle.
                Err(Failure::Broken(_)) if !acknowledged.contains(&true) => self.idle.lock().clear(),
                outcome => return outcome,
            }
        }
        self.send_over(self.open_any().await?, messages, acknowledged).await
    }

    async fn send_over(
        &self,
        mut session: Box<dyn Session>,
        messages: &[Message],
        acknowledged: &mut [bool],
    ) -> Result<(), Failure> {
        session.publish(messages, acknowledged).await?;
        self.idle.lock().push(Idle { session, usable_until: self.context.clock.now() + IDLE_MAX });
        Ok(())
    }

    fn take_idle(&self) -> Option<Box<dyn Session>> {
        let (mut idle, now) = (self.idle.lock(), self.context.clock.now());
        idle.retain(|idle| now < idle.usable_until);
        idle.pop().map(|idle| idle.session)
    }

    async fn open_any(&self) -> Result<Box<dyn Session>, Failure> {
        let mut index = self.preferred.load(Ordering::Relaxed);
        for _ in 1..self.servers.len() {
            let opening = (self.open)(self, &self.servers[index]);
            if let Ok(Ok(session)) = self.context.clock.within(SERVER_WAIT_MAX, opening).await {
                return Ok(session);
            }
            index = (index + 1) % self.servers.len();
            self.preferred.store(index, Ordering::Relaxed);
        }
        (self.open)(self, &self.servers[index]).await
    }
}

#[async_trait]
impl Publisher for Broker {
    async fn publish(&self, messages: &[Message]) -> Result<(), PublishError> {
        let mut acknowledged = vec![false; messages.len()];
        let sending = self.send(messages, &mut acknowledged);
        let reason = match self.context.clock.within(ACKNOWLEDGEMENT_WAIT_MAX, sending).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(failure)) => failure.to_string(),
            Err(_) => {
                // If the server's machine is gone, each idle connection would cost the same wait.
                self.idle.lock().clear();
                no_acknowledgement()
            }
        };
        Err(PublishError::new(acknowledged.iter().take_while(|taken| **taken).count(), &reason))
    }
}

/// A socket whose reads are bounded.
pub(crate) struct Wire(BufReader<BoxStream>);

impl Wire {
    pub(crate) async fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.0.write_all(bytes).await?;
        Ok(self.0.flush().await?)
    }

    /// Reads a line, and returns it without its CRLF.
    pub(crate) async fn line(&mut self) -> Result<String, Failure> {
        let mut line = Vec::new();
        if (&mut self.0).take(ANSWER_BYTES_MAX as u64).read_until(b'\n', &mut line).await? == 0 {
            return Err(io::Error::other("the server has closed it").into());
        }
        Ok(String::from_utf8_lossy(line.strip_suffix(b"\r\n").ok_or(Failure::Protocol)?).into_owned())
    }

    pub(crate) async fn bytes(&mut self, length: usize) -> Result<Vec<u8>, Failure> {
        if length > ANSWER_BYTES_MAX {
            return Err(Failure::Protocol);
        }
        let mut bytes = vec![0; length];
        self.0.read_exact(&mut bytes).await?;
        Ok(bytes)
    }

    /// Reads as many bytes as the decimal number `length` says, and the CRLF after them.
    pub(crate) async fn payload(&mut self, length: &str) -> Result<Vec<u8>, Failure> {
        let payload = self.bytes(length.parse().map_err(|_| Failure::Protocol)?).await?;
        if self.line().await?.is_empty() { Ok(payload) } else { Err(Failure::Protocol) }
    }
}
