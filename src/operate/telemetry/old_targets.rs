//! Keeps the `log-level` directives of release 0.1.0 working. A directive such as `cairn::roles=debug` names a module,
//! and that release had some modules at other paths.

/// The path of a module that logged in release 0.1.0, and a path at which its code is today.
const MOVED: &[(&str, &str)] = &[
    ("cairn::default_buckets", "cairn_dropin::minio::default_buckets"),
    ("cairn::dropin", "cairn_dropin"),
    ("cairn::roles", "cairn_node"),
    ("cairn::roles::frame", "cairn_process::frame"),
    ("cairn::roles::systemd", "cairn_process::systemd"),
    ("cairn::root_key", "cairn_node::root_key"),
    ("cairn::telemetry", "cairn_telemetry"),
    ("cairn_gateway::admin::api", "cairn_admin_listener::api"),
    ("cairn_gateway::admin::api", "cairn_admin_listener::call"),
    ("cairn_gateway::admin::port", "cairn_admin_listener::port"),
    ("cairn_gateway::admin::replication", "cairn_regions::admin::replication"),
    ("cairn_gateway::buckets", "cairn_model::buckets"),
    ("cairn_gateway::failover", "cairn_regions::failover"),
    ("cairn_gateway::http1", "cairn_http_server::http1"),
    ("cairn_gateway::identity", "cairn_model::identity"),
    ("cairn_gateway::kms", "cairn_model::kms"),
    ("cairn_gateway::link", "cairn_regions::link"),
    ("cairn_gateway::request::errors", "cairn_model::generic_error"),
    ("cairn_gateway::request::refusal_log", "cairn_http_server::refusal_log"),
];

/// Returns `directives`, and for each directive that covers a moved module the same directive with today's path.
pub(crate) fn with_moved_modules(directives: &str) -> String {
    let mut given: Vec<_> = directives.split(',').map(split_target).filter(|(target, _)| !target.is_empty()).collect();
    // Of two directives with one target the later wins. So the most specific ones go last, and then the user's own.
    given.sort_by_key(|(target, _)| target.len());
    let added =
        given.into_iter().flat_map(|(target, rest)| new_paths(target).map(move |path| format!("{path}{rest},")));
    added.collect::<String>() + directives
}

/// Splits `target[span]=level` after the target.
fn split_target(directive: &str) -> (&str, &str) {
    directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()))
}

/// Returns the new paths of the modules that `target` covers. A target covers every path that begins with it.
fn new_paths(target: &str) -> impl Iterator<Item = String> {
    MOVED.iter().filter_map(move |(old, new)| match target.strip_prefix(old) {
        Some(below) => Some(format!("{new}{below}")),
        None => (old.starts_with(target) && !new.starts_with(target)).then(|| (*new).to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};
    use tracing_subscriber::EnvFilter;
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::with_moved_modules;

    /// Returns whether three modules log at the level DEBUG.
    fn debugged(directives: &str) -> [bool; 3] {
        let filter = EnvFilter::try_new(with_moved_modules(directives)).unwrap();
        let _alone = crate::tests::SUBSCRIBERS.lock();
        tracing::subscriber::with_default(tracing_subscriber::registry().with(filter), || {
            [
                enabled!(target: "cairn_node::members", Level::DEBUG),
                enabled!(target: "cairn_process::frame", Level::DEBUG),
                enabled!(target: "cairn_admin_listener::call", Level::DEBUG),
            ]
        })
    }

    #[test]
    fn a_directive_with_an_old_path_covers_the_same_code() {
        assert_eq!(debugged("info,cairn::roles=debug"), [true, true, false]);
        assert_eq!(debugged("cairn::roles::members"), [true, false, false]);
        assert_eq!(debugged("cairn::roles::frame=warn,cairn::roles=debug"), [true, false, false]);
        assert_eq!(debugged("debug,cairn_gateway=warn"), [true, true, false]);
    }

    #[test]
    fn a_directive_with_a_present_path_is_not_overruled() {
        assert_eq!(debugged("cairn=debug,cairn_process=warn"), [true, false, true]);
        assert_eq!(debugged("cairn_node=warn,cairn::roles=debug"), [false, true, false]);
    }
}
