//! The settings of a target: where it is, how Cairn logs in, and where messages go there.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use cairn_http_client::Trust;
use cairn_tls::{PemFile, TlsError};
use cairn_types::record::{Field, FieldError, Reader, Record, Writer, record, record_enum};
use rustls::ClientConfig;
use rustls::sign::SingleCertAndKey;

use crate::limits::{NAME_BYTES_MAX, SETTINGS_BYTES_MAX};

record_enum! {
    pub enum Kind {
        1 => Webhook,
        2 => Kafka,
        3 => Nats,
        4 => Amqp,
        5 => Redis,
    }
}

record_enum! {
    pub enum SaslMechanism {
        1 => Plain,
        2 => ScramSha256,
        3 => ScramSha512,
    }
}

record_enum! {
    pub enum RedisFormat {
        /// A stream with one entry for each event.
        1 => Stream,
        /// A hash with one field for each object, as in MinIO.
        2 => Namespace,
        /// A list with one item for each event, as in MinIO.
        3 => Access,
    }
}

record! {
    /// The layout is in `docs/internals/formats/targets.md`.
    pub struct Settings {
        1 => pub kind: Kind,
        /// Each is `host:port`. A webhook has one.
        2 => pub servers: Vec<String>,
        /// The URL's path, without its first slash and still encoded: also AMQP's virtual host and Redis's database.
        3 => pub path: String,
        /// The query of a webhook's URL, which often holds a token.
        4 => pub query: Secret,
        /// Kafka's topic, the subject in NATS, AMQP's routing key, or the key in Redis.
        5 => pub topic: String,
        6 => pub has_tls: bool,
        /// Certificate authorities in PEM. Empty for those of the system.
        7 => pub authority: String,
        /// Whether the system's authorities count beside `authority`.
        8 => pub also_trusts_system: bool,
        9 => pub client_certificate: String,
        10 => pub client_key: Secret,
        11 => pub user: String,
        /// The user's password. Without a user, a token.
        12 => pub secret: Secret,
        /// The key of the HMAC over the bodies that a webhook gets.
        13 => pub signing_key: Secret,
        14 => pub sasl: SaslMechanism,
        15 => pub is_jetstream: bool,
        16 => pub amqp: AmqpSettings,
        17 => pub redis_format: RedisFormat,
    }
}

record! {
    pub struct AmqpSettings {
        /// Empty for the default exchange, which routes to the queue that the routing key names.
        1 => pub exchange: String,
        /// If this is set, each connection declares the exchange.
        2 => pub exchange_type: String,
        3 => pub is_exchange_transient: bool,
        4 => pub is_exchange_auto_deleted: bool,
        5 => pub are_messages_transient: bool,
        /// Whether a message counts as taken although it reaches no queue.
        6 => pub allows_unrouted: bool,
    }
}

/// Text that `Debug` hides.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(secret)")
    }
}

impl Field for Secret {
    fn is_absent(&self) -> bool {
        self.0.is_absent()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        self.0.write(tag, out);
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        self.0.merge(reader)
    }
}

impl Kind {
    pub const ALL: [Self; 5] = [Self::Webhook, Self::Kafka, Self::Nats, Self::Amqp, Self::Redis];

    /// Returns the name in flags and in MinIO's ARNs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Webhook => "webhook",
            Self::Kafka => "kafka",
            Self::Nats => "nats",
            Self::Amqp => "amqp",
            Self::Redis => "redis",
        }
    }
}

impl FromStr for Kind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(text));
        found.ok_or_else(|| "the kinds of targets are webhook, kafka, nats, amqp and redis".to_owned())
    }
}

impl FromStr for SaslMechanism {
    type Err = String;

    /// Also takes MinIO's short names.
    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_lowercase().as_str() {
            "plain" => Ok(Self::Plain),
            "scram-sha-256" | "sha256" => Ok(Self::ScramSha256),
            "scram-sha-512" | "sha512" => Ok(Self::ScramSha512),
            _ => Err("the SASL mechanisms are plain, scram-sha-256 and scram-sha-512".to_owned()),
        }
    }
}

impl FromStr for RedisFormat {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_lowercase().as_str() {
            "stream" => Ok(Self::Stream),
            "namespace" => Ok(Self::Namespace),
            "access" => Ok(Self::Access),
            _ => Err("the formats for Redis are stream, namespace and access".to_owned()),
        }
    }
}

pub(crate) fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

impl Settings {
    /// Fails if the settings are incomplete, or if one of them would have no effect.
    pub fn check(&self) -> Result<(), String> {
        require(!self.servers.is_empty(), "the target needs an endpoint")?;
        require(self.encode().len() <= SETTINGS_BYTES_MAX, "the settings are too large")?;
        let names = [&self.topic, &self.amqp.exchange, &self.amqp.exchange_type];
        require(names.iter().all(|name| name.len() <= NAME_BYTES_MAX), "a topic or exchange has at most 255 bytes")?;
        for (kind, is_set, fault) in [
            (Kind::Webhook, !self.signing_key.0.is_empty(), "only a webhook has a signing key"),
            (Kind::Kafka, self.sasl != SaslMechanism::Plain, "only Kafka has a SASL mechanism"),
            (Kind::Nats, self.is_jetstream, "only NATS has JetStream"),
            (Kind::Amqp, self.amqp != AmqpSettings::default(), "only AMQP has an exchange"),
            (Kind::Redis, self.redis_format != RedisFormat::Stream, "only Redis has a format"),
        ] {
            require(!is_set || kind == self.kind, fault)?;
        }
        let takes_token = !matches!(self.kind, Kind::Kafka | Kind::Amqp);
        let needs_user = !takes_token && !self.secret.0.is_empty() || self.sasl != SaslMechanism::Plain;
        require(!needs_user || !self.user.is_empty(), "the login needs a user")?;
        self.check_topic()?;
        self.check_tls()
    }

    fn check_topic(&self) -> Result<(), String> {
        let topic = &self.topic;
        match self.kind {
            Kind::Webhook => require(topic.is_empty(), "a webhook has no topic"),
            Kind::Kafka => require(
                !topic.is_empty() && topic.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte)),
                "Kafka needs a topic of letters, digits and ._-",
            ),
            Kind::Nats => require(
                topic.bytes().all(|byte| byte > b' ') && topic.split('.').all(|word| !["", "*", ">"].contains(&word)),
                "NATS needs a subject without spaces and wildcards, such as storage.events",
            ),
            Kind::Amqp => {
                require(!(topic.is_empty() && self.amqp.exchange.is_empty()), "AMQP needs an exchange or a routing key")
            }
            Kind::Redis => require(!topic.is_empty(), "Redis needs a key"),
        }
    }

    fn check_tls(&self) -> Result<(), String> {
        require(
            self.has_tls || self.authority.is_empty() && self.client_certificate.is_empty(),
            "certificates need TLS",
        )?;
        require(
            self.client_certificate.is_empty() == self.client_key.0.is_empty(),
            "a client certificate and its key must be given together",
        )
    }

    /// Returns `None` if TLS is off.
    pub(crate) fn tls_config(&self) -> Result<Option<Arc<ClientConfig>>, String> {
        self.has_tls.then(|| self.read_certificates()).transpose().map_err(|error| error.to_string())
    }

    fn read_certificates(&self) -> Result<Arc<ClientConfig>, TlsError> {
        let trust = match self.authority.clone() {
            none if none.is_empty() => Trust::SystemAnd(Vec::new()),
            text if self.also_trusts_system => Trust::SystemAndText(text),
            text => Trust::OnlyText(text),
        };
        let mut config = trust.client_config()?;
        if !self.client_certificate.is_empty() {
            let key = PemFile::of_text("the client key", &self.client_key.0);
            let pair = PemFile::of_text("the client certificate", &self.client_certificate).with_key(&key)?;
            Arc::make_mut(&mut config).client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(pair));
        }
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;

    use super::{AmqpSettings, Kind, RedisFormat, SaslMechanism, Secret, Settings};

    #[test]
    fn stored_settings_keep_their_layout() {
        let stored = b"\x08\x05\x12\x03h:1\x1a\x01p\x22\x01q\x2a\x01t\x30\x01\x3a\x01a\x40\x01\x4a\x01c\x52\x01k\
            \x5a\x01u\x62\x01s\x6a\x01g\x70\x03\x78\x01\
            \x82\x01\x0e\x0a\x01e\x12\x01y\x18\x01\x20\x01\x28\x01\x30\x01\x88\x01\x02";
        let settings = Settings {
            kind: Kind::Redis,
            servers: vec!["h:1".into()],
            path: "p".into(),
            query: Secret("q".into()),
            topic: "t".into(),
            has_tls: true,
            authority: "a".into(),
            also_trusts_system: true,
            client_certificate: "c".into(),
            client_key: Secret("k".into()),
            user: "u".into(),
            secret: Secret("s".into()),
            signing_key: Secret("g".into()),
            sasl: SaslMechanism::ScramSha512,
            is_jetstream: true,
            amqp: AmqpSettings {
                exchange: "e".into(),
                exchange_type: "y".into(),
                is_exchange_transient: true,
                is_exchange_auto_deleted: true,
                are_messages_transient: true,
                allows_unrouted: true,
                ..AmqpSettings::default()
            },
            redis_format: RedisFormat::Namespace,
            ..Settings::default()
        };
        assert_eq!(settings.encode(), stored[..]);
        assert_eq!(Settings::decode(settings.encode()).unwrap(), settings);
    }
}
