//! Reads and shows the endpoint of a target: `[SCHEME://][USER:PASSWORD@]HOST[:PORT][,HOST…][/PATH][?QUERY]`.

use cairn_types::Address;
use percent_encoding::percent_decode_str;

use crate::limits::{NAME_BYTES_MAX, SERVERS_MAX};
use crate::settings::{Kind, Secret, Settings, require};

struct Scheme {
    name: &'static str,
    port: u16,
}

/// Returns the schemes of a kind: first without TLS, then with TLS.
fn schemes(kind: Kind) -> [Scheme; 2] {
    let both = match kind {
        Kind::Webhook => [("http", 80), ("https", 443)],
        Kind::Kafka => [("kafka", 9092), ("tls", 9093)],
        Kind::Nats => [("nats", 4222), ("tls", 4222)],
        Kind::Amqp => [("amqp", 5672), ("amqps", 5671)],
        Kind::Redis => [("redis", 6379), ("rediss", 6379)],
    };
    both.map(|(name, port)| Scheme { name, port })
}

pub(crate) fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

impl Settings {
    /// Sets servers, path and query. TLS changes only if `text` has a scheme, and the login only if `text` has one. An
    /// error never quotes `text`, which may hold a password.
    pub fn set_endpoint(&mut self, text: &str) -> Result<(), String> {
        let rest = self.take_scheme(text.trim())?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (rest, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (login, servers) = rest.rsplit_once('@').unwrap_or(("", rest));
        match login.split_once(':') {
            Some((user, password)) => (self.user, self.secret) = (decoded(user), Secret(decoded(password))),
            None if login.is_empty() => {}
            None if self.kind == Kind::Nats => (self.user, self.secret) = (String::new(), Secret(decoded(login))),
            None => self.user = decoded(login),
        }
        self.servers = servers.split(',').map(|server| self.with_port(server.trim())).collect::<Result<_, _>>()?;
        (self.path, self.query) = (path.to_owned(), Secret(query.to_owned()));
        require(self.servers.len() <= SERVERS_MAX, "the endpoint has too many servers")?;
        require(query.is_empty() || self.kind == Kind::Webhook, "only the URL of a webhook has a query")?;
        let is_single = self.servers.len() == 1;
        match self.kind {
            Kind::Webhook => require(is_single, "a webhook has one host"),
            Kind::Kafka | Kind::Nats => require(path.is_empty(), "the endpoint must end after its ports"),
            Kind::Amqp => require(decoded(path).len() <= NAME_BYTES_MAX, "the virtual host is too long"),
            Kind::Redis => require(
                is_single && (path.is_empty() || path.parse::<u32>().is_ok()),
                "Redis has one host and perhaps the number of a database, such as redis://cache:6379/1",
            ),
        }
    }

    /// Returns the endpoint without login and query.
    pub fn endpoint(&self) -> String {
        let scheme = schemes(self.kind)[usize::from(self.has_tls)].name;
        let slash = if self.path.is_empty() { "" } else { "/" };
        format!("{scheme}://{}{slash}{}", self.servers.join(","), self.path)
    }

    fn take_scheme<'a>(&mut self, text: &'a str) -> Result<&'a str, String> {
        let [plain, secure] = schemes(self.kind).map(|scheme| scheme.name);
        match text.split_once("://") {
            Some((scheme, rest)) if [plain, secure].iter().any(|known| known.eq_ignore_ascii_case(scheme)) => {
                self.has_tls = secure.eq_ignore_ascii_case(scheme);
                Ok(rest)
            }
            None if self.kind != Kind::Webhook => Ok(text),
            _ => Err(format!("the endpoint must begin with {plain}:// or {secure}://")),
        }
    }

    fn with_port(&self, server: &str) -> Result<String, String> {
        let port = schemes(self.kind)[usize::from(self.has_tls)].port;
        let address = server.parse::<Address>().or_else(|_| format!("{server}:{port}").parse());
        address.map(|address| address.to_string()).map_err(|_| "the endpoint has an invalid host or port".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use crate::settings::{Kind, Settings};

    fn parse(kind: Kind, text: &str) -> Result<Settings, String> {
        let mut settings = Settings { kind, ..Settings::default() };
        settings.set_endpoint(text).map(|()| settings)
    }

    #[test]
    fn an_endpoint_is_shown_with_its_ports_and_without_its_secrets() {
        for (kind, text, shown, secret) in [
            (Kind::Webhook, "https://ann:p%40ss@a.test/in/a@b?code=1", "https://a.test:443/in/a@b", "p@ss"),
            (Kind::Webhook, "http://my_service:8080", "http://my_service:8080", ""),
            (Kind::Kafka, "a:1, b", "kafka://a:1,b:9092", ""),
            (Kind::Nats, "tls://token@[::1]", "tls://[::1]:4222", "token"),
            (Kind::Amqp, "amqps://ann:pass@a,b/%2f", "amqps://a:5671,b:5671/%2f", "pass"),
            (Kind::Redis, "redis://:pass@a/2", "redis://a:6379/2", "pass"),
        ] {
            let settings = parse(kind, text).unwrap();
            assert_eq!((settings.endpoint().as_str(), settings.secret.0.as_str()), (shown, secret));
        }
    }

    #[test]
    fn the_refusal_of_an_endpoint_quotes_nothing() {
        for (kind, text) in [
            (Kind::Webhook, "hunter2.test/in"),
            (Kind::Webhook, "http://hunter2,b"),
            (Kind::Kafka, "http://hunter2"),
            (Kind::Nats, "a:hunter2"),
            (Kind::Amqp, "amqp://ann:hunter2/x@a"),
            (Kind::Redis, "a/hunter2"),
            (Kind::Redis, ""),
        ] {
            assert!(!parse(kind, text).unwrap_err().contains("hunter2"), "{text}");
        }
    }
}
