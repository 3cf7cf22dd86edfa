//! The table of all configuration keys. The flags, the keys of the TOML file, the environment variables and
//! `docs/reference/settings.md` are derived from it.

use std::fmt::Write;

use super::fixed_limits;
use super::key::{Count, Key, Role};

const ALL: &[Role] = &Role::ALL;
const NODES: &[Role] = &[Role::Metadata, Role::Storage, Role::Gateway, Role::Replicator];
const S3: &[Role] = &[Role::Server, Role::Gateway];
const DATA_PATH: &[Role] = &[Role::Server, Role::Gateway, Role::Replicator];
const MEMBERS: &[Role] = &[Role::Server, Role::Metadata];
const DISKS: &[Role] = &[Role::Server, Role::Storage];
const STORES: &[Role] = &[Role::Server, Role::Metadata, Role::Storage];

/// Returns a key that takes a single value. The parameter `value` describes the valid values. For a key that takes a
/// list, use the function `many`.
const fn one(name: &'static str, roles: &'static [Role], value: &'static str, purpose: &'static str) -> Key {
    Key {
        name,
        roles,
        count: Count::One,
        default: None,
        value,
        purpose,
        secret: false,
        may_be_empty: false,
        successor: None,
    }
}

const fn many(name: &'static str, roles: &'static [Role], value: &'static str, purpose: &'static str) -> Key {
    Key { count: Count::Many, ..one(name, roles, value, purpose) }
}

const fn with_default(default: &'static str, key: Key) -> Key {
    Key { default: Some(default), ..key }
}

const fn secret(key: Key) -> Key {
    Key { secret: true, ..key }
}

const fn may_be_empty(key: Key) -> Key {
    Key { may_be_empty: true, ..key }
}

const fn replaced_by(successor: &'static str, key: Key) -> Key {
    Key { successor: Some(successor), ..key }
}

/// The key `stop-delay`, without its default. `KEYS` lists it twice, with a different default for each role: gateways
/// usually run behind a load balancer and need a delay, while `cairn server` rarely does.
const STOP_DELAY: Key = one(
    "stop-delay",
    S3,
    "duration",
    "how long a stopping process still accepts connections, so that load balancers have time to notice the stop",
);

/// The keys, in the order of the documentation.
const KEYS: &[Key] = &[
    many(
        "data",
        STORES,
        "directories; disk{1...6} means disk1 to disk6",
        "where this process keeps its data; each directory is one disk",
    ),
    with_default("127.0.0.1:9000", one("listen", S3, "address:port", "address at which S3 is served")),
    one(
        "node-listen",
        &[Role::Metadata, Role::Storage],
        "address:port",
        "address on which this node listens for the other processes of the cluster",
    ),
    one(
        "node-advertise",
        &[Role::Metadata, Role::Storage],
        "host:port",
        "DNS name or IP address at which the other processes reach this node; by default `node-listen`",
    ),
    with_default(
        "127.0.0.1:9002",
        one("admin-listen", ALL, "address:port", "address of the health checks, the metrics and the admin API"),
    ),
    many(
        "metadata",
        NODES,
        "host:port",
        "metadata nodes that this process contacts first, to find all the others; it is enough if one of them is up",
    ),
    one(
        "certificates",
        NODES,
        "directory",
        "directory with tls.crt, tls.key and ca.crt of this process; the certificate gives the process its name",
    ),
    with_default(
        "",
        may_be_empty(one(
            "zone",
            &[Role::Metadata, Role::Storage],
            "text",
            "failure domain of this process, such as a rack; fragments of an object and members of a shard are spread \
             over zones",
        )),
    ),
    with_default(
        "us-east-1",
        one(
            "region",
            &[Role::Server],
            "1 to 32 of a-z 0-9 -",
            "name of the region, which clients see and use in their signatures; it cannot change after the cluster is \
             made",
        ),
    ),
    with_default(
        "true",
        one(
            "create-cluster",
            &[Role::Server],
            "true or false",
            "whether a new cluster is made if all data directories are empty; see also `marker-file`",
        ),
    ),
    one(
        "marker-file",
        &[Role::Server],
        "path outside the disks",
        "file that the server writes once it has a cluster; while it exists, `create-cluster` defaults to false",
    ),
    many(
        "tls-certificate",
        S3,
        "PEM files",
        "certificates of the S3 port, which then accepts only TLS; a client gets the one for the host name it asks for",
    ),
    many("tls-key", S3, "PEM files", "private keys for `tls-certificate`, in the same order"),
    many(
        "admin-tls-certificate",
        ALL,
        "PEM files",
        "certificates of the admin port; `cairn server` needs one if `admin-listen` is not a loopback address",
    ),
    many("admin-tls-key", ALL, "PEM files", "private keys for `admin-tls-certificate`, in the same order"),
    with_default(
        "public",
        many(
            "outbound-allow",
            DATA_PATH,
            "`public`, addresses or networks",
            "what a URL may reach if a tenant has chosen it, such as that of a mirror rule, callback or `NS:` webhook",
        ),
    ),
    secret(one(
        "outbound-proxy",
        DATA_PATH,
        "http://[USER:PASSWORD@]HOST:PORT",
        "HTTP proxy for remotes, tiers, sources, webhooks, identity providers and key services",
    )),
    many(
        "outbound-proxy-bypass",
        DATA_PATH,
        "domains, addresses or networks",
        "servers that are reached without `outbound-proxy`, as loopback always is; a domain covers the names below it",
    ),
    many("credential-roots", S3, "absolute directories", "where a remote or tier may have its `--credentials-file`"),
    one(
        "backup-to",
        S3,
        "absolute folder, REMOTE/BUCKET[/PREFIX] or off",
        "where the daily backup of the metadata goes; by default into two data directories of `cairn server`, and \
         nowhere in a cluster",
    ),
    many(
        "import-roots",
        DATA_PATH,
        "absolute directories",
        "where a migration may read folders and lists of URLs; a gateway needs them only for `cairn migrate plan`",
    ),
    many(
        "trusted-proxies",
        S3,
        "addresses or networks, such as 10.0.5.0/24",
        "proxies that may tell the S3 port the address of a client, and whether the client uses TLS",
    ),
    with_default(
        "false",
        one(
            "proxy-protocol",
            S3,
            "true or false",
            "whether trusted proxies send a PROXY header (version 1 or 2) instead of X-Forwarded-For and -Proto",
        ),
    ),
    many(
        "internal-networks",
        S3,
        "addresses or networks, such as 10.0.0.0/8",
        "clients whose traffic is counted and priced apart, as internal traffic",
    ),
    may_be_empty(many(
        "domain",
        S3,
        "host names",
        "domain under which each bucket has its own host name (BUCKET.DOMAIN)",
    )),
    may_be_empty(many(
        "oss-domain",
        S3,
        "host names",
        "like `domain`, but anonymous requests there get the answers of Alibaba OSS",
    )),
    with_default(
        "true",
        one("path-style", S3, "true or false", "whether requests may name the bucket in the path (/BUCKET/KEY)"),
    ),
    with_default(
        "true",
        one(
            "virtual-style",
            S3,
            "true or false",
            "whether requests may name the bucket in the host (BUCKET.DOMAIN); needs `domain`",
        ),
    ),
    one(
        "console-listen",
        S3,
        "address:port or off",
        "where the console is served, with the TLS of the S3 port; by default port 9001 of the S3 address",
    ),
    with_default(
        "false",
        one("insecure-console", S3, "true or false", "whether people on other machines may sign in without TLS"),
    ),
    one("public-url", S3, "URL", "the S3 endpoint as clients reach it, for share links and new keys in the console"),
    one("website-listen", S3, "address:port", "where buckets are served as websites, with the TLS of the S3 port"),
    may_be_empty(many("website-domain", S3, "host names", "domain of websites: BUCKET.DOMAIN shows the bucket's site")),
    one("swift-listen", S3, "address:port", "where OpenStack Swift's API is served, with the TLS of the S3 port"),
    one("oci-listen", S3, "address:port", "where OCI's native API is served, with the TLS of the S3 port"),
    with_default(
        "loopback",
        one(
            "insecure-dialects",
            S3,
            "true, false or loopback",
            "whether clients may use the ports of Swift and OCI over plain HTTP, which exposes their secrets and \
             uploads; `loopback` allows this only for clients on this machine",
        ),
    ),
    with_default(
        "false",
        one(
            "allow-sigv2",
            S3,
            "true or false",
            "whether the Authorization header may use signature version 2; presigned URLs may use it regardless",
        ),
    ),
    one(
        "sigv2-url-lifetime-max",
        S3,
        "duration",
        "longest time for which a presigned URL with signature version 2 may still be valid when it is used; `0s` \
         refuses all such URLs; without it there is no limit, as on AWS",
    ),
    with_default(
        "false",
        one(
            "any-region",
            S3,
            "true or false",
            "whether signatures and new buckets may name any region; otherwise only the cluster's own",
        ),
    ),
    with_default(
        "true",
        one(
            "acl-sharing",
            S3,
            "true or false",
            "whether a request may share a bucket or an object through an ACL; otherwise an upload with such an ACL \
             stays private, as on MinIO; stored ACLs always apply",
        ),
    ),
    with_default(
        "false",
        one(
            "minio-lifecycle",
            S3,
            "true or false",
            "whether to take the lifecycle rules and restores that MinIO takes and AWS refuses, such as an expiration \
             without a filter",
        ),
    ),
    with_default(
        "false",
        one(
            "minio-rules",
            S3,
            "true or false",
            "whether root, anonymous callers and sessions from OIDC and LDAP count as identities from MinIO",
        ),
    ),
    with_default(
        "off",
        one(
            "minio-metrics",
            S3,
            "off, token or public",
            "who may read MinIO's paths for Prometheus on the S3 port: nobody, the bearer of a token, or anybody",
        ),
    ),
    many(
        "cors-origins",
        S3,
        "origins, such as https://*.example.org or *",
        "web pages that may use the buckets that have no CORS rules; their requests still need rights",
    ),
    with_default(
        "false",
        one(
            "encrypt-all",
            DATA_PATH,
            "true or false",
            "whether all new objects are encrypted; SSE-S3 is used unless the request or the bucket chooses another \
             method",
        ),
    ),
    with_default(
        "5min",
        one(
            "bucket-log-interval",
            DATA_PATH,
            "duration, 1s to 24h",
            "time from the first line of a bucket's log object to its delivery, unless the bucket sets its own",
        ),
    ),
    with_default(
        "24h",
        one(
            "lifecycle-day",
            DATA_PATH,
            "duration, 1s to 24h",
            "only for tests: the length of a day for lifecycle rules, restores and inventories; a shorter day deletes \
             objects early",
        ),
    ),
    with_default(
        "4",
        one(
            "lifecycle-moves",
            DATA_PATH,
            "number, 1 to 128",
            "objects of one bucket that a replicator moves to one storage class at the same time",
        ),
    ),
    with_default(
        "loopback",
        one(
            "insecure-sse-c",
            S3,
            "true, false or loopback",
            "whether clients may send encryption keys (SSE-C) over plain HTTP; `loopback` allows this only for \
             clients on this machine",
        ),
    ),
    one(
        "root-access-key",
        &[Role::Server],
        "3 to 128 letters, digits and - _ . @",
        "access key of the root account; used only when the cluster is made",
    ),
    one("root-access-key-file", &[Role::Server], "path", "file that contains `root-access-key`"),
    secret(one(
        "root-secret-key",
        &[Role::Server],
        "8 to 128 characters",
        "secret key of the root account; used only when the cluster is made",
    )),
    one("root-secret-key-file", &[Role::Server], "path", "file that contains `root-secret-key`"),
    one(
        "cluster-key-file",
        DATA_PATH,
        "path",
        "file that contains the cluster key (32 bytes in hexadecimal); this key encrypts all other secrets",
    ),
    secret(one(
        "cluster-key",
        DATA_PATH,
        "32 bytes in hexadecimal",
        "the cluster key itself, instead of `cluster-key-file`",
    )),
    one(
        "segment-size",
        &[Role::Server, Role::Storage],
        "size, 16MiB to 16GiB",
        "maximum size of a segment (a file in which a disk keeps fragments); by default 1GiB, and less below 32GiB; a \
         value below 32MiB acts as 32MiB",
    ),
    one(
        "memory",
        ALL,
        "size, 256MiB or more",
        "budget for all caches and buffers; by default the limit of the container, or the memory of the machine; \
         256MiB is enough for a server with one disk, and below 512MiB a process gives up some speed to save memory",
    ),
    one(
        "upload-memory",
        DATA_PATH,
        "size, 24MiB or more",
        "memory for uploaded data on its way to the disks; when it is full, further uploads wait",
    ),
    one(
        "download-memory",
        DATA_PATH,
        "size, 1MiB or more",
        "memory for data on its way to clients; when it is full, further downloads are read in smaller steps",
    ),
    one(
        "document-memory",
        S3,
        "size, 18MiB or more",
        "memory for XML and JSON bodies, form fields and large answers; when it is full, further requests wait or get \
         SlowDown",
    ),
    one(
        "archive-memory",
        S3,
        "size, 1MiB or more",
        "memory for unpacking archives, up to 4 KiB for each file in them; one account may use half of this memory",
    ),
    one(
        "select-memory",
        S3,
        "size, 8MiB or more",
        "memory for the queries of S3 Select, at least 1 MiB for each; when it is full, further queries get SlowDown",
    ),
    one(
        "image-memory",
        S3,
        "size, 8MiB or more",
        "memory for processing pictures; a picture that needs more than all of it gets 400",
    ),
    one("image-threads", S3, "number", "how many pictures are processed at once; by default half of the cores"),
    one("image-font", S3, "file", "TrueType or OpenType font for text watermarks; without it they get 501"),
    with_default("true", one("images", S3, "true or false", "whether `x-oss-process` works; if not, it gets 501")),
    one(
        "metadata-memory",
        MEMBERS,
        "size, 16MiB or more",
        "memory for caching metadata; in `cairn server` it also caches the disks' indexes",
    ),
    one(
        "metadata-log-memory",
        MEMBERS,
        "size, 4MiB or more",
        "memory for the recent log entries of each metadata member; when it is full, the member writes its rows to \
         disk early",
    ),
    one(
        "metadata-queue-memory",
        MEMBERS,
        "size, 2MiB or more",
        "memory for the unanswered commands of each metadata member; when it is full, further commands wait",
    ),
    one(
        "write-buffer-memory",
        STORES,
        "size, 16MiB or more",
        "memory for changes to the metadata and to the disks' indexes, until they are written to disk",
    ),
    one("index-memory", &[Role::Storage], "size, 16MiB or more", "memory for caching the disks' indexes"),
    one(
        "receive-memory",
        &[Role::Storage],
        "size, 32MiB or more",
        "memory for fragments that arrive from other processes; when it is full, further fragments wait",
    ),
    one("disk-memory", DISKS, "size", "memory for the cached digests and idle buffers of each disk"),
    with_default(
        "128MiB",
        one(
            "disk-queue-size",
            DISKS,
            "size, 16MiB to 256MiB",
            "total size of the fragments that one disk receives at once; further fragments wait",
        ),
    ),
    with_default(
        "16",
        one(
            "disk-calls-max",
            &[Role::Storage, Role::Gateway, Role::Replicator],
            "number, 1 to 1024",
            "maximum number of writes, of reads and of reservations from this process to one disk of another at once",
        ),
    ),
    with_default(
        "2000",
        one(
            "collect-rate",
            S3,
            "number, 100 or more",
            "how many fragments of deleted objects are freed per second on each disk",
        ),
    ),
    with_default(
        "2000",
        one(
            "sweep-rate",
            DISKS,
            "number, 100 or more",
            "how many fragments per second each disk checks when it searches for fragments that no object uses",
        ),
    ),
    with_default(
        "1MiB",
        one(
            "scrub-rate",
            DISKS,
            "size, 1MiB to 16GiB",
            "bytes per second that the weekly scrub reads from each disk; more if it would otherwise take over five days",
        ),
    ),
    with_default(
        "5GiB",
        one(
            "archive-size-max",
            S3,
            "size, 0 to 1TiB",
            "maximum size of an archive after decompression; 0 refuses all archives",
        ),
    ),
    with_default(
        "16KiB",
        one(
            "inline-limit",
            DATA_PATH,
            "size, 0 to 64KiB",
            "objects up to this size are stored in the metadata, without fragments",
        ),
    ),
    one(
        "connections-max",
        S3,
        "number, 16 or more",
        "maximum number of client connections; at this limit, a new connection replaces the one that was idle longest",
    ),
    with_default(
        "75s",
        one(
            "idle-timeout",
            S3,
            "duration, 1s or more",
            "time after which an idle connection is closed; keep it above the load balancer's idle timeout",
        ),
    ),
    with_default(
        "30s",
        one("upload-timeout", S3, "duration, 1s or more", "longest wait for the next 4 KiB of a request body"),
    ),
    with_default(
        "60s",
        one(
            "download-timeout",
            S3,
            "duration, 1s or more",
            "longest wait for a client that has stopped reading its answer",
        ),
    ),
    with_default(
        "15min",
        one(
            "rebuild-after",
            &[Role::Server, Role::Metadata],
            "duration",
            "how long to wait for a missing or fenced disk before other disks take over its data; data that one more \
             failure would make unreadable moves at once; use the same value on all nodes",
        ),
    ),
    with_default(
        "24h",
        one(
            "finish-upgrade-after",
            &[Role::Server],
            "duration",
            "how long you can still roll back after a new release first starts",
        ),
    ),
    with_default(
        "off",
        one(
            "abort-idle-uploads",
            &[Role::Server],
            "duration or off",
            "abort a multipart upload that has got no part for this long",
        ),
    ),
    one(
        "feed-space",
        MEMBERS,
        "size, 64KiB or more",
        "disk space on each metadata member for changes that wait for replication, events or journals; by default a tenth of its disk",
    ),
    with_default(
        "5min",
        one(
            "metadata-replace-after",
            &[Role::Server, Role::Metadata],
            "duration, 10s or more",
            "how long to wait for a missing metadata member before a free node or disk replaces it; use the same \
             value on all nodes",
        ),
    ),
    with_default(
        "auto",
        one(
            "metadata-copies",
            MEMBERS,
            "auto, 3 or 5",
            "number of voters in each shard, if there are enough disks or metadata nodes; auto means 5 if the default \
             pool has more than two parity fragments, and otherwise 3; if nodes differ, the larger number wins",
        ),
    ),
    with_default("5s", Key { roles: &[Role::Gateway], ..STOP_DELAY }),
    with_default("0s", Key { roles: &[Role::Server], ..STOP_DELAY }),
    with_default(
        "5min",
        one(
            "stop-timeout",
            ALL,
            "duration",
            "longest time for a graceful stop, including `stop-delay`; requests that still run after it are cut off",
        ),
    ),
    with_default(
        "info,openraft=error",
        may_be_empty(one(
            "log-level",
            ALL,
            "error, warn, info, debug, trace, or directives such as cairn_metadata=debug",
            "how much is logged",
        )),
    ),
    with_default("text", one("log-format", ALL, "text or json", "format of the log")),
    one("access-log", S3, "file, or stdout", "where one JSON line for each request is written; off unless set"),
    with_default(
        "4MiB",
        one(
            "access-log-buffer-size",
            S3,
            "size, 1MiB to 1GiB",
            "memory for lines that wait to be written to `access-log`; when it is full, further lines are lost",
        ),
    ),
    one(
        "trace-endpoint",
        ALL,
        "URL, such as http://collector:4318",
        "where traces are sent, as OTLP over HTTP; off unless set",
    ),
    with_default(
        "0.01",
        one(
            "trace-ratio",
            ALL,
            "0 to 1",
            "fraction of S3 requests that are traced; a request's traceparent header overrides it",
        ),
    ),
    with_default(
        "/etc/ssl/certs/ca-certificates.crt",
        one("trace-ca-file", ALL, "PEM file", "certificate authorities to trust if trace-endpoint uses HTTPS"),
    ),
    replaced_by(
        "`upload-memory` and `download-memory`",
        one(
            "gateway-memory",
            S3,
            "size, 64MiB to 2TiB",
            "memory for the data of requests: three quarters for uploads, one quarter for downloads",
        ),
    ),
    replaced_by(
        "the name in the certificate (`certificates`)",
        may_be_empty(one(
            "name",
            &[Role::Metadata, Role::Storage, Role::Gateway],
            "text",
            "name of this process in its log; listings show the name in the certificate",
        )),
    ),
];

/// Returns the keys that `role` uses.
pub fn keys_of(role: Role) -> impl Iterator<Item = &'static Key> {
    KEYS.iter().filter(move |key| key.roles.contains(&role))
}

/// The beginning of `docs/reference/settings.md`.
const PAGE_START: &str = "\
# Settings

This page is generated: `cairn config reference` prints it from the table in `src/operate/config/keys.rs`.

Set a key with a flag (`--key`), an environment variable (`CAIRN_KEY`) or a line of the TOML file (`key = …`). The flag
wins over the environment, and the environment over the file. Keep secrets out of flags: every user of a machine can
read the arguments of its processes. Put commas between the items of a list; in the file a list may also be an array.
Sizes take units such as MiB, GiB and TiB (powers of 1,024) or MB, GB and TB (powers of 1,000), and fractions, as in
1.5TiB. Durations take ms, s, min, h and d (days).

Files of settings, secrets, policies and variables must be UTF-8. A byte order mark is skipped, and any line end works.
White space around a secret is no part of it.

An unknown key in the file is an error. An unknown `CAIRN_*` variable is ignored. If its name is close to that of a key,
the process and `cairn config check` print a warning.

The defaults of `connections-max` and of all keys that end in `-memory` are computed from `memory`: see
[Sizing](../deploy/sizing.md). `cairn config print ROLE` shows the results.

| Key | Roles | Value | Default | Purpose |
|---|---|---|---|---|
";

const REPLACED_START: &str = "
## Keys of earlier releases

These keys work as flags, as variables and in the file. `--help` leaves them out, and a process that gets one logs a
warning. If a key and its successor are both set, the successor wins.

The flags `--root-secret-key` and `--cluster-key` of `cairn server`, `--cluster-key` of `cairn gateway`, and
`--secret-key` of `cairn bench run` work too. They warn that other users of the machine can see the secret.

| Key | Roles | Value | Purpose | Successor |
|---|---|---|---|---|
";

/// Returns the text of `docs/reference/settings.md`.
pub fn reference() -> String {
    let (mut page, mut replaced) = (String::from(PAGE_START), String::from(REPLACED_START));
    for key in KEYS {
        let Key { name, value, purpose, .. } = key;
        let roles = key.roles.iter().map(|role| role.name()).collect::<Vec<_>>().join(", ");
        let default = match key.default {
            Some("") | None => "–".to_owned(),
            Some(default) => format!("`{default}`"),
        };
        let secret = if key.secret { "; a secret" } else { "" };
        let list = if key.count == Count::Many { "list of " } else { "" };
        let written = match key.successor {
            Some(successor) => writeln!(replaced, "| `{name}` | {roles} | {list}{value} | {purpose} | {successor} |"),
            None => writeln!(page, "| `{name}` | {roles} | {list}{value} | {default} | {purpose}{secret} |"),
        };
        written.expect("writing to a String cannot fail");
    }
    page + &replaced + &fixed_limits::section()
}

#[cfg(test)]
mod tests {
    use super::reference;

    #[test]
    fn the_reference_page_is_the_one_in_docs() {
        // Use a relative path: cargo runs tests in the folder of the package. A path compiled in with `env!` could
        // belong to another checkout that shares the target directory.
        let page = std::fs::read_to_string("../../../docs/reference/settings.md")
            .expect("docs/reference/settings.md is there");
        assert_eq!(
            page,
            reference(),
            "docs/reference/settings.md is out of date. Run: cairn config reference > docs/reference/settings.md"
        );
    }
}
