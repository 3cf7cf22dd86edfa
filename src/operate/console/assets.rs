//! Serves the files of `web/`, which the binary embeds.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::{LazyLock, OnceLock};

use axum::response::{IntoResponse, Response};
use cairn_types::Digest128;
use flate2::Compression;
use flate2::write::GzEncoder;
use http::StatusCode;
use http::header::{CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, VARY};

use crate::routes::Called;

/// Scripts from `'self'` cannot be stored objects, because `content.rs` gives no object the type of a script. Nor can a
/// frame from `'self'` be a stored page: it gives no object the type of a document, except that of PDF.
const PAGE_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src 'self'; \
    connect-src 'self'; frame-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));
static ASSETS: LazyLock<BTreeMap<&str, Asset>> =
    LazyLock::new(|| FILES.iter().map(|(path, bytes)| (*path, Asset::of(bytes))).collect());

struct Asset {
    bytes: &'static [u8],
    etag: String,
    compressed: OnceLock<Vec<u8>>,
}

impl Asset {
    fn of(bytes: &'static [u8]) -> Self {
        let etag = format!("W/\"{}\"", hex::encode(Digest128::of(0, bytes).to_be_bytes()));
        Self { bytes, etag, compressed: OnceLock::new() }
    }

    fn compressed(&self) -> &[u8] {
        self.compressed.get_or_init(|| {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
            encoder.write_all(self.bytes).and_then(|()| encoder.finish()).expect("a Vec takes every write")
        })
    }
}

pub(crate) async fn serve(call: Called) -> Response {
    let path = match call.head.uri.path() {
        "/" | "/login" | "/browser" => "web/index.html",
        // Providers that were set up for MinIO's console know the second path.
        "/oidc-callback" | "/oauth_callback" => "web/oidc-callback.html",
        path => path.trim_start_matches('/'),
    };
    let Some((asset, content_type)) = ASSETS.get(path).zip(type_of(path)) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let headers = [
        (CONTENT_TYPE, content_type),
        (CONTENT_SECURITY_POLICY, if content_type.starts_with("text/html") { PAGE_POLICY } else { "sandbox" }),
        // The browser asks at each load, so an upgrade reaches it at once.
        (CACHE_CONTROL, "no-cache"),
        (ETAG, &asset.etag),
        (VARY, "accept-encoding"),
    ];
    if call.header("if-none-match") == Some(&asset.etag) {
        (StatusCode::NOT_MODIFIED, headers).into_response()
    } else if call.header("accept-encoding").is_some_and(|list| list.split(',').any(|name| name.trim() == "gzip")) {
        (headers, [(CONTENT_ENCODING, "gzip")], asset.compressed()).into_response()
    } else {
        (headers, asset.bytes).into_response()
    }
}

fn type_of(path: &str) -> Option<&'static str> {
    Some(match path.rsplit_once('.')?.1 {
        "html" => "text/html; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "svg" => "image/svg+xml",
        _ => return None,
    })
}
