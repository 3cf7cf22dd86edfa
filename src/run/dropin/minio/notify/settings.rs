//! Translates the variables `MINIO_NOTIFY_KIND_SETTING[_ID]` into the settings of targets.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Error, Result, bail, ensure};
use cairn_events::target::{is_target_name, minio_name};
use cairn_targets::{AmqpSettings, Kind, Secret, Settings};
use cairn_text::text_file;

use crate::minio::variables::{Variables, notify_prefix, switch_state};

/// An unknown setting with one of these words concerns TLS or the login, so it is unsafe to ignore.
const GUARDED_WORDS: [&str; 11] =
    ["TLS", "CERT", "KEY", "SASL", "AUTH", "USER", "USERNAME", "PASSWORD", "TOKEN", "CREDENTIALS", "NKEY"];

/// Returns the settings of each enabled target by its name. Ignored variables stay in `variables`.
pub(super) fn read(variables: &mut Variables) -> Result<BTreeMap<String, Settings>> {
    let mut targets = BTreeMap::new();
    for kind in Kind::ALL {
        let prefix = notify_prefix(kind);
        let mut unclaimed = variables.rests_after(&prefix);
        let mut suffixes = variables.rests_after(&format!("{prefix}ENABLE"));
        suffixes.retain(|suffix| suffix.is_empty() || suffix.starts_with('_'));
        // A variable belongs to the longest id that ends its name.
        suffixes.sort_by_key(String::len);
        for suffix in suffixes.iter().rev() {
            let claimed: Vec<String> = unclaimed.extract_if(.., |rest| rest.ends_with(suffix)).collect();
            let mut group = Group { variables, prefix: &prefix, suffix };
            if !group.switch("ENABLE")? {
                continue;
            }
            let id = suffix.strip_prefix('_').unwrap_or("_");
            ensure!(is_target_name(id), "the id in {} must be made of letters, digits and _-.", group.name("ENABLE"));
            let settings = group.settings(kind).with_context(|| format!("the target of {}", group.name("ENABLE")))?;
            claimed
                .iter()
                .filter_map(|rest| rest.strip_suffix(suffix))
                .try_for_each(|rest| group.check_unused(rest))?;
            targets.insert(minio_name(id, kind), settings);
        }
    }
    Ok(targets)
}

/// The variables of one target.
struct Group<'a> {
    variables: &'a mut Variables,
    prefix: &'a str,
    suffix: &'a str,
}

impl Group<'_> {
    fn settings(&mut self, kind: Kind) -> Result<Settings> {
        let mut settings = Settings { kind, ..Settings::default() };
        let endpoint = match kind {
            Kind::Webhook => self.webhook(&mut settings),
            Kind::Kafka => self.kafka(&mut settings),
            Kind::Nats => self.nats(&mut settings),
            Kind::Amqp => self.amqp(&mut settings),
            Kind::Redis => self.redis(&mut settings),
        };
        let asks_for_tls = settings.has_tls;
        settings.set_endpoint(&endpoint?).map_err(Error::msg)?;
        settings.has_tls |= asks_for_tls;
        settings.check().map_err(Error::msg)?;
        Ok(settings)
    }

    /// Fills `settings` and returns the endpoint, as the next four functions do.
    fn webhook(&mut self, settings: &mut Settings) -> Result<String> {
        settings.secret = Secret(self.text("AUTH_TOKEN"));
        settings.client_certificate = self.file("CLIENT_CERT")?;
        settings.client_key = Secret(self.file("CLIENT_KEY")?);
        self.required("ENDPOINT")
    }

    fn kafka(&mut self, settings: &mut Settings) -> Result<String> {
        (settings.topic, settings.has_tls) = (self.required("TOPIC")?, self.switch("TLS")?);
        let [user, password, mechanism] =
            ["SASL_USERNAME", "SASL_PASSWORD", "SASL_MECHANISM"].map(|name| self.take(name));
        if self.switch("SASL")? {
            settings.user = user.with_context(|| format!("{} is missing", self.name("SASL_USERNAME")))?;
            settings.secret = Secret(password.unwrap_or_default());
            settings.sasl = mechanism.as_deref().unwrap_or("plain").parse().map_err(Error::msg)?;
        }
        self.required("BROKERS")
    }

    fn nats(&mut self, settings: &mut Settings) -> Result<String> {
        (settings.topic, settings.has_tls) = (self.required("SUBJECT")?, self.switch("TLS")?);
        settings.is_jetstream = self.switch("JETSTREAM")?;
        let [user, password, token] = ["USERNAME", "PASSWORD", "TOKEN"].map(|name| self.text(name));
        settings.secret = Secret(if user.is_empty() { token } else { password });
        settings.user = user;
        self.required("ADDRESS")
    }

    fn amqp(&mut self, settings: &mut Settings) -> Result<String> {
        settings.topic = self.text("ROUTING_KEY");
        let mode = self.text("DELIVERY_MODE");
        ensure!(["", "0", "1", "2"].contains(&mode.as_str()), "{} must be 0, 1 or 2", self.name("DELIVERY_MODE"));
        settings.amqp = AmqpSettings {
            exchange: self.text("EXCHANGE"),
            exchange_type: self.text("EXCHANGE_TYPE"),
            is_exchange_transient: !self.switch("DURABLE")?,
            is_exchange_auto_deleted: self.switch("AUTO_DELETED")?,
            are_messages_transient: mode != "2",
            allows_unrouted: !self.switch("MANDATORY")?,
            ..AmqpSettings::default()
        };
        self.required("URL")
    }

    fn redis(&mut self, settings: &mut Settings) -> Result<String> {
        settings.topic = self.required("KEY")?;
        (settings.user, settings.secret) = (self.text("USER"), Secret(self.text("PASSWORD")));
        settings.redis_format = self.take("FORMAT").as_deref().unwrap_or("namespace").parse().map_err(Error::msg)?;
        self.required("ADDRESS")
    }

    /// Fails if a setting is still unused, and asks for something about TLS or the login.
    fn check_unused(&mut self, setting: &str) -> Result<()> {
        if ["QUEUE_DIR", "QUEUE_LIMIT", "COMMENT"].contains(&setting) {
            self.take(setting);
        } else if setting.split('_').any(|word| GUARDED_WORDS.contains(&word))
            && self.take(setting).is_some_and(|value| switch_state(&value) != Some(false))
        {
            bail!(
                "Cairn does not support {}, so it would not connect as you expect. Remove the variable. Your own \
                 certificate authority goes into the folder `CAs` of --certs-dir; `cairn admin target add` has more \
                 options",
                self.name(setting)
            );
        }
        Ok(())
    }

    fn name(&self, setting: &str) -> String {
        format!("{}{setting}{}", self.prefix, self.suffix)
    }

    fn take(&mut self, setting: &str) -> Option<String> {
        let name = self.name(setting);
        self.variables.take(&[&name])
    }

    fn text(&mut self, setting: &str) -> String {
        self.take(setting).unwrap_or_default()
    }

    fn required(&mut self, setting: &str) -> Result<String> {
        self.take(setting).with_context(|| format!("{} is missing", self.name(setting)))
    }

    fn switch(&mut self, setting: &str) -> Result<bool> {
        let Some(value) = self.take(setting) else { return Ok(false) };
        switch_state(&value).with_context(|| format!("{} must be on or off", self.name(setting)))
    }

    fn file(&mut self, setting: &str) -> Result<String> {
        let Some(path) = self.take(setting) else { return Ok(String::new()) };
        text_file::read(Path::new(&path)).with_context(|| self.name(setting))
    }
}
