//! Tests which bytes of a stream reach hyper, no matter how the stream is split into reads.

use std::sync::Arc;

use cairn_runtime::{Context, sim};
use cairn_s3::S3ErrorCode;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

use super::{ConnectionLimits, ConnectionState, Gate, SUBSTITUTE_GET};

const GOOD: &[u8] =
    b"PUT /b/k HTTP/1.1\r\nhost: h\r\ncontent-length: 5\r\n\r\n12345GET /b/k HTTP/1.1\r\nhost: h\r\n\r\n";
const BAD: &[u8] = b"GET /b/k HTTP/1.1\r\nhost: h\r\ncontent-length: x\r\n\r\nGET / HTTP/1.1\r\n\r\n";

/// Sends `pieces` one by one and returns the bytes that pass the gate.
async fn passed(context: &Context, pieces: Vec<Vec<u8>>, shared: &Arc<ConnectionState>) -> Vec<u8> {
    let (mut client, server) = duplex(1 << 16);
    let mut gate = Gate::new(server, Arc::clone(shared), context.clock.clone(), ConnectionLimits::default());
    let sender = context.clone();
    context.tasks.spawn("client", cairn_runtime::OnExit::Ignore, async move {
        for piece in pieces {
            client.write_all(&piece).await.unwrap();
            sender.clock.sleep(std::time::Duration::from_millis(1)).await;
        }
    });
    let mut all = Vec::new();
    let mut buffer = [0; 512];
    let wait = std::time::Duration::from_secs(1);
    while let Ok(read) = context.clock.within(wait, gate.read(&mut buffer)).await {
        match read.unwrap() {
            0 => break,
            count => all.extend_from_slice(&buffer[..count]),
        }
    }
    all
}

#[test]
fn valid_requests_pass_however_they_are_split_into_reads() {
    sim::run(1, |context| async move {
        for size in [1, 2, 3, 7, 30, 1_000] {
            let pieces = GOOD.chunks(size).map(<[u8]>::to_vec).collect();
            assert_eq!(passed(&context, pieces, &Arc::default()).await, GOOD, "pieces of {size}");
        }
    });
}

#[test]
fn a_refused_head_is_replaced_and_nothing_after_it_passes() {
    sim::run(2, |context| async move {
        for size in [1, 3, 40, 1_000] {
            let shared = Arc::<ConnectionState>::default();
            let bytes = [GOOD, BAD].concat();
            let pieces = bytes.chunks(size).map(<[u8]>::to_vec).collect();
            let seen = passed(&context, pieces, &shared).await;
            assert_eq!(seen, [GOOD, SUBSTITUTE_GET].concat(), "pieces of {size}");
            assert!(shared.refusal(2).is_none());
            assert_eq!(shared.refusal(3).map(|error| error.code), Some(S3ErrorCode::InvalidArgument));
            assert!(shared.is_last(3) && shared.lingers());
        }
    });
}

#[test]
fn a_chunked_request_is_the_last_one() {
    sim::run(3, |context| async move {
        let shared = Arc::<ConnectionState>::default();
        let bytes = b"PUT /b/k HTTP/1.1\r\nhost: h\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n".to_vec();
        assert_eq!(passed(&context, vec![bytes.clone()], &shared).await, bytes);
        assert!(shared.is_last(1) && !shared.lingers());
    });
}

#[test]
fn a_head_that_arrives_too_slowly_times_out() {
    sim::run(4, |context| async move {
        let shared = Arc::<ConnectionState>::default();
        let (mut client, server) = duplex(64);
        let mut gate = Gate::new(server, Arc::clone(&shared), context.clock.clone(), ConnectionLimits::default());
        let sender = context.clone();
        context.tasks.spawn("client", cairn_runtime::OnExit::Ignore, async move {
            while client.write_all(b"a").await.is_ok() {
                sender.clock.sleep(std::time::Duration::from_secs(1)).await;
            }
        });
        let began = context.clock.now();
        let mut buffer = [0; 512];
        let count = gate.read(&mut buffer).await.unwrap();
        assert_eq!(&buffer[..count], SUBSTITUTE_GET);
        assert_eq!(shared.refusal(1).map(|error| error.code), Some(S3ErrorCode::RequestTimeout));
        let took = context.clock.now() - began;
        assert!((29..=32).contains(&took.as_secs()), "{took:?}");
    });
}

#[test]
fn a_body_that_stops_or_trickles_times_out() {
    for pause in [1, 1_000_000] {
        sim::run(5, move |context| async move {
            let shared = Arc::<ConnectionState>::default();
            let (mut client, server) = duplex(1 << 16);
            let mut gate = Gate::new(server, Arc::clone(&shared), context.clock.clone(), ConnectionLimits::default());
            let sender = context.clone();
            context.tasks.spawn("client", cairn_runtime::OnExit::Ignore, async move {
                client.write_all(b"PUT /b/k HTTP/1.1\r\ncontent-length: 100000\r\n\r\n").await.unwrap();
                while client.write_all(b"a").await.is_ok() {
                    sender.clock.sleep(std::time::Duration::from_secs(pause)).await;
                }
            });
            let mut buffer = [0; 512];
            let error = loop {
                if let Err(error) = gate.read(&mut buffer).await {
                    break error;
                }
            };
            assert_eq!(error.kind(), std::io::ErrorKind::TimedOut);
        });
    }
}

#[test]
fn idle_time_does_not_shorten_the_timeout_of_the_next_body() {
    sim::run(7, |context| async move {
        let (mut client, server) = duplex(1 << 16);
        let mut gate = Gate::new(server, Arc::default(), context.clock.clone(), ConnectionLimits::default());
        let sender = context.clone();
        context.tasks.spawn("client", cairn_runtime::OnExit::Ignore, async move {
            let pause = |seconds| sender.clock.sleep(std::time::Duration::from_secs(seconds));
            pause(60).await;
            client.write_all(b"PUT /b/k HTTP/1.1\r\nhost: h\r\ncontent-length: 5\r\n\r\n").await.unwrap();
            pause(20).await;
            client.write_all(b"12345").await.unwrap();
            pause(1).await;
        });
        let mut all = Vec::new();
        let mut buffer = [0; 512];
        while !all.ends_with(b"12345") {
            let count = gate.read(&mut buffer).await.expect("the body is in time");
            all.extend_from_slice(&buffer[..count]);
        }
    });
}

#[test]
fn an_idle_connection_ends_quietly() {
    sim::run(6, |context| async move {
        let (_client, server) = duplex(64);
        let mut gate = Gate::new(server, Arc::default(), context.clock.clone(), ConnectionLimits::default());
        assert_eq!(gate.read(&mut [0; 16]).await.unwrap(), 0);
    });
}
