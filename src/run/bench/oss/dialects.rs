//! Compares the CPU time of small requests in both dialects. Both use their signature V4 with an unsigned body.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Result;
use bytes::Bytes;
use cairn_types::UnixMillis;
use ring::hmac;
use sha2::{Digest, Sha256};

use super::{CONNECTIONS, OnSlowDown, ROUNDS, Request, SMALL_OBJECT, cpu_seconds, repeat};
use crate::figure::Figure;
use crate::server_process::ServerProcess;
use crate::target::BenchTarget;

pub(super) fn compare(server: &ServerProcess, time: Duration) -> Result<()> {
    let target = server.target();
    let keys: Vec<_> = (0..CONNECTIONS).map(|number| format!("small-{number}")).collect();
    for (name, request) in [
        ("CPU µs of a PUT 4 KiB, OSS and S3", Request::put("", &SMALL_OBJECT)),
        ("CPU µs of a GET 4 KiB, OSS and S3", Request::get("")),
    ] {
        let (mut used, mut answers) = ([0.0; 2], [0; 2]);
        for side in (0..ROUNDS).flat_map(|round| if round % 2 == 0 { [0, 1] } else { [1, 0] }) {
            let sign = if side == 0 { Request::signed_for_oss } else { Request::signed_for_s3 };
            let requests = keys.iter().map(|key| sign(Request { key, ..request }, &target)).collect();
            let before = cpu_seconds(server)?;
            answers[side] += repeat(&target.endpoint, requests, time / ROUNDS, OnSlowDown::Fail)?;
            used[side] += cpu_seconds(server)? - before;
        }
        let [value, base] = [0, 1].map(|side| used[side] * 1e6 / answers[side] as f64);
        Figure { name, value, base, goal: "at most 1.1" }.print();
    }
    Ok(())
}

impl Request<'_> {
    fn signed_for_oss(self, target: &BenchTarget) -> Bytes {
        let Self { method, key, query, body } = self;
        assert!(query.is_empty(), "the compared requests have no query");
        let now = UnixMillis(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64);
        let (time, path) = (now.to_basic_iso(), format!("/{}/{key}", target.bucket));
        let scope = format!("{}/{}/oss/aliyun_v4_request", &time[..8], target.region);
        let headers = format!("x-oss-content-sha256:UNSIGNED-PAYLOAD\nx-oss-date:{time}\n");
        let digest = hex::encode(Sha256::digest(format!("{method}\n{path}\n\n{headers}\n\nUNSIGNED-PAYLOAD")));
        let text = format!("OSS4-HMAC-SHA256\n{time}\n{scope}\n{digest}");
        let secret = format!("aliyun_v4{}", target.secret_key.expose()).into_bytes();
        let signature = hex::encode(scope.split('/').chain([text.as_str()]).fold(secret, |key, part| {
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), part.as_bytes()).as_ref().to_vec()
        }));
        let (host, access_key, length) = (target.endpoint.host_header(), &target.access_key, body.len());
        let head = format!(
            "{method} {path} HTTP/1.1\nHost: {host}\n{headers}Content-Length: {length}\n\
             Authorization: OSS4-HMAC-SHA256 Credential={access_key}/{scope},Signature={signature}\n\n"
        );
        [head.replace('\n', "\r\n").as_bytes(), body].concat().into()
    }
}
