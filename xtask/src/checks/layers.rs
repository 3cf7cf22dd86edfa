//! Checks the layers of docs/internals/layers.md: a crate may depend only on crates of lower layers.
//!
//! Layer 0 has stricter rules. The only workspace crate that its crates can use is `cairn-types`. They must not use a
//! library for async, I/O, clocks or randomness. The layer order also applies to dependencies of tests and build
//! scripts.

use anyhow::Result;
use cargo_metadata::{DependencyKind, MetadataCommand, Package};

use super::verdict;
use crate::places::Places;

const TYPES: &str = "cairn-types";

/// Every crate of the workspace with its layer. A crate that is missing here is an error.
const LAYERS: &[(&str, u8)] = &[
    (TYPES, 0),
    ("cairn-erasure", 0),
    ("cairn-placement", 0),
    ("cairn-catalog", 0),
    ("cairn-policy", 0),
    ("cairn-s3", 0),
    ("cairn-encryption", 0),
    ("cairn-md5", 0),
    ("cairn-select", 0),
    ("cairn-images", 0),
    ("cairn-boxed", 0),
    ("cairn-allocator", 1),
    ("cairn-runtime", 1),
    ("cairn-journal", 2),
    ("cairn-fragments", 2),
    ("cairn-tls", 2),
    ("cairn-rpc", 2),
    ("cairn-text", 2),
    ("cairn-http-server", 3),
    ("cairn-metadata", 3),
    ("cairn-jobs", 3),
    ("cairn-storage", 3),
    ("cairn-test-cluster", 3),
    ("cairn-http-client", 3),
    ("cairn-objects", 4),
    ("cairn-repair", 4),
    ("cairn-s3-client", 4),
    ("cairn-targets", 4),
    ("cairn-remotes", 4),
    ("cairn-replication", 5),
    ("cairn-tiers", 5),
    ("cairn-bench", 5),
    ("cairn-sources", 5),
    ("cairn-model", 6),
    ("cairn-bucket-logs", 7),
    ("cairn-events", 7),
    ("cairn-iam", 7),
    ("cairn-gateway", 7),
    ("cairn-admin", 7),
    ("cairn-regions", 7),
    ("cairn-directories", 7),
    ("cairn-inventory", 7),
    ("cairn-imports", 7),
    ("cairn-lifecycle", 8),
    ("cairn-telemetry", 8),
    ("cairn-migration", 8),
    ("cairn-config", 9),
    ("cairn-admin-listener", 10),
    ("cairn-console", 10),
    ("cairn-node", 11),
    ("cairn-process", 12),
    ("cairn-cluster", 13),
    ("cairn-dropin", 13),
    ("cairn-kubernetes", 14),
    ("cairn", 15),
    // The top layer: these crates can use all lower layers, and must not be used by any crate.
    ("cairn-tests", 16),
    ("xtask", 16),
];

/// Allowed dependencies within one layer. `cairn-fragments` stores its segments as journal files. `cairn-rpc` makes its
/// connections with TLS. The test cluster starts metadata and storage nodes. Jobs keep their rows in the metadata,
/// and are tested on the test cluster. The S3 port and the admin port are two doors to `cairn-iam`. The console is a
/// second door to the admin API.
const SIDEWAYS: &[(&str, &str)] = &[
    ("cairn-admin", "cairn-iam"),
    ("cairn-console", "cairn-admin-listener"),
    ("cairn-fragments", "cairn-journal"),
    ("cairn-gateway", "cairn-bucket-logs"),
    ("cairn-gateway", "cairn-events"),
    ("cairn-gateway", "cairn-iam"),
    ("cairn-gateway", "cairn-imports"),
    ("cairn-jobs", "cairn-metadata"),
    ("cairn-jobs", "cairn-test-cluster"),
    ("cairn-rpc", "cairn-tls"),
    ("cairn-test-cluster", "cairn-metadata"),
    ("cairn-test-cluster", "cairn-storage"),
];

/// Libraries that layer 0 may not use, because they bring async, I/O, a clock or randomness.
const NOT_IN_LAYER_0: &[&str] = &[
    "async-trait",
    "axum",
    "fastrand",
    "futures",
    "getrandom",
    "hyper",
    "hyper-util",
    "mio",
    "rand",
    "rand_chacha",
    "rand_core",
    "rocksdb",
    "rustix",
    "socket2",
    "tokio",
    "tokio-util",
    "tonic",
    "uuid",
];

/// A dependency of one crate on another.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Arrow {
    from: String,
    to: String,
    /// Whether only the tests of `from` need `to`.
    in_tests: bool,
}

pub(crate) fn check(places: &Places) -> Result<()> {
    let metadata = MetadataCommand::new().current_dir(&places.checkout).no_deps().exec()?;
    let packages = metadata.workspace_packages();
    let names: Vec<&str> = packages.iter().map(|package| package.name.as_str()).collect();
    let arrows: Vec<Arrow> = packages.iter().copied().flat_map(arrows_of).collect();
    verdict(&faults(&names, &arrows))
}

fn arrows_of(package: &Package) -> impl Iterator<Item = Arrow> {
    package.dependencies.iter().map(|dependency| Arrow {
        from: package.name.to_string(),
        to: dependency.name.clone(),
        in_tests: dependency.kind == DependencyKind::Development,
    })
}

/// Returns one message for each violation of the layer rules.
fn faults(crates: &[&str], arrows: &[Arrow]) -> Vec<String> {
    let unlisted = crates.iter().filter(|name| layer(name).is_none());
    let unlisted = unlisted.map(|name| format!("{name} is in no layer: list it in xtask/src/checks/layers.rs"));
    unlisted.chain(arrows.iter().filter_map(fault)).collect()
}

fn fault(arrow: &Arrow) -> Option<String> {
    let Arrow { from, to, in_tests } = arrow;
    let above = layer(from)?;
    let Some(below) = layer(to) else {
        let is_banned = above == 0 && !in_tests && NOT_IN_LAYER_0.contains(&to.as_str());
        return is_banned
            .then(|| format!("{from} may not use {to}: layer 0 has no async, no I/O, no clock, no randomness"));
    };
    let to_types = above == 0 && to == TYPES && from != TYPES;
    let is_named = SIDEWAYS.contains(&(from.as_str(), to.as_str()));
    if below < above || to_types || is_named {
        return None;
    }
    let direction = if below == above { "sideways" } else { "up" };
    Some(format!("{from} (layer {above}) -> {to} (layer {below}) points {direction}: only lower layers may be used"))
}

fn layer(name: &str) -> Option<u8> {
    LAYERS.iter().find(|(listed, _)| *listed == name).map(|(_, layer)| *layer)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arrow(from: &str, to: &str) -> Arrow {
        Arrow { from: from.to_owned(), to: to.to_owned(), in_tests: false }
    }

    fn faults_of(arrows: &[Arrow]) -> Vec<String> {
        faults(&[], arrows)
    }

    #[test]
    fn an_arrow_that_points_up_fails_the_check() {
        let found = faults_of(&[arrow("cairn-storage", "cairn-objects")]);
        assert_eq!(
            found,
            ["cairn-storage (layer 3) -> cairn-objects (layer 4) points up: only lower layers may be used"]
        );
    }

    #[test]
    fn an_arrow_that_points_sideways_fails_the_check() {
        let found = faults_of(&[arrow("cairn-metadata", "cairn-storage")]);
        assert_eq!(
            found,
            ["cairn-metadata (layer 3) -> cairn-storage (layer 3) points sideways: only lower layers may be used"]
        );
    }

    #[test]
    fn an_exception_within_a_layer_applies_in_one_direction_only() {
        assert!(faults_of(&[arrow("cairn-fragments", "cairn-journal")]).is_empty());
        assert_eq!(faults_of(&[arrow("cairn-journal", "cairn-fragments")]).len(), 1);
    }

    #[test]
    fn layer_0_may_use_no_workspace_crate_except_types() {
        assert!(faults_of(&[arrow("cairn-catalog", "cairn-types")]).is_empty());
        assert_eq!(faults_of(&[arrow("cairn-catalog", "cairn-placement")]).len(), 1);
        assert_eq!(faults_of(&[arrow("cairn-types", "cairn-types")]).len(), 1);
    }

    #[test]
    fn layer_0_may_use_tokio_only_in_tests() {
        assert_eq!(faults_of(&[arrow("cairn-s3", "tokio")]).len(), 1);
        assert!(faults_of(&[arrow("cairn-runtime", "tokio")]).is_empty());
        assert!(faults_of(&[Arrow { in_tests: true, ..arrow("cairn-s3", "tokio") }]).is_empty());
    }

    #[test]
    fn a_test_dependency_that_points_up_fails_the_check() {
        assert_eq!(faults_of(&[Arrow { in_tests: true, ..arrow("cairn-runtime", "cairn-journal") }]).len(), 1);
    }

    #[test]
    fn a_crate_in_no_layer_fails_the_check() {
        assert_eq!(faults(&["cairn-util"], &[]).len(), 1);
    }

    #[test]
    fn the_workspace_itself_passes() {
        check(&Places::find().unwrap()).unwrap();
    }
}
