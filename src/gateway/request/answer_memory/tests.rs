use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use bytes::Bytes;
use cairn_http_server::http1::ResponseBody;
use cairn_runtime::{Context, OnExit, sim};
use cairn_s3::S3ErrorCode;
use cairn_s3::operation::{DeleteObjectsOutput, DeleteOutcome, DeleteResult, DeleteTargets};
use cairn_s3::response::{IntoResponse, ResponseBody as S3Body};
use cairn_types::{AccountId, MIB};
use http_body_util::BodyExt;

use super::{AnswerMemory, Recipient, delete_answer_bytes};
use crate::limits::{ANSWER_HOLD_MAX, ANSWER_SEARCH_PAUSE, ANSWER_STALL_MAX, ANSWER_WAIT_MAX, DOCUMENT_MEMORY_MIN};

const ANN: Recipient = Recipient::Account(AccountId { number: 1 });
const BOB: Recipient = Recipient::Account(AccountId { number: 2 });
const STRANGER: Recipient = Recipient::Anonymous(IpAddr::V4(Ipv4Addr::LOCALHOST));
/// More than the whole budget of these tests.
const HUGE: u64 = 4 * MIB;

fn memory(context: &Context) -> Arc<AnswerMemory> {
    Arc::new(AnswerMemory::new(&context.clock, DOCUMENT_MEMORY_MIN))
}

async fn huge_answer(memory: &AnswerMemory, recipient: Recipient) -> ResponseBody {
    memory.reserve(recipient, HUGE).await.expect("there is room in time").send(vec![7; HUGE as usize].into())
}

#[test]
fn an_answer_holds_its_room_until_it_is_sent_or_abandoned() {
    sim::run(1, |context| async move {
        let memory = memory(&context);
        let body = huge_answer(&memory, ANN).await;
        assert!(!memory.room_for(BOB).try_grow_to(1));
        assert_eq!(body.collect().await.unwrap().to_bytes(), Bytes::from(vec![7; HUGE as usize]));
        let mut room = memory.room_for(BOB);
        assert!(room.try_grow_to(1_000) && room.try_grow_to(HUGE));
        drop(room.send(Bytes::from_static(b"abandoned")));
        assert!(memory.room_for(BOB).try_grow_to(HUGE));
    });
}

#[test]
fn anonymous_callers_get_only_their_share() {
    sim::run(2, |context| async move {
        let memory = memory(&context);
        let _unread = huge_answer(&memory, STRANGER).await;
        assert!(!memory.room_for(STRANGER).try_grow_to(1));
        assert!(memory.room_for(ANN).try_grow_to(HUGE));
    });
}

#[test]
fn an_unread_answer_is_dropped_only_when_another_needs_its_room() {
    sim::run(3, |context| async move {
        let memory = memory(&context);
        let mut unread = huge_answer(&memory, ANN).await;
        context.clock.sleep(10 * ANSWER_HOLD_MAX).await;
        assert!(unread.frame().await.unwrap().is_ok());
        assert!(memory.room_for(BOB).try_grow_to(HUGE));
        assert!(unread.frame().await.unwrap().is_err());

        let (mut unread, began) = (huge_answer(&memory, ANN).await, context.clock.now());
        let _room = memory.reserve(BOB, 1).await.unwrap();
        assert!((ANSWER_STALL_MAX..2 * ANSWER_STALL_MAX).contains(&(context.clock.now() - began)));
        assert!(unread.frame().await.unwrap().is_err());
    });
}

#[test]
fn a_client_that_reads_slowly_keeps_its_room_only_for_a_while() {
    sim::run(4, |context| async move {
        let memory = memory(&context);
        let (mut body, clock, began) = (huge_answer(&memory, ANN).await, context.clock.clone(), context.clock.now());
        context.tasks.spawn("slow reader", OnExit::Ignore, async move {
            while let Some(Ok(_)) = body.frame().await {
                clock.sleep(ANSWER_STALL_MAX / 2).await;
            }
        });
        let _room = memory.reserve(BOB, 1).await.unwrap();
        assert!((ANSWER_HOLD_MAX..ANSWER_WAIT_MAX).contains(&(context.clock.now() - began)));
    });
}

#[test]
fn the_many_unread_answers_of_one_account_take_turns_with_those_of_another() {
    sim::run(5, |context| async move {
        let memory = memory(&context);
        for _ in 0..100 {
            let (memory, clock) = (Arc::clone(&memory), context.clock.clone());
            context.tasks.spawn("greedy client", OnExit::Ignore, async move {
                let _unread = memory.reserve(ANN, HUGE).await.map(|room| room.send(Bytes::from_static(b"unread")));
                clock.sleep(ANSWER_WAIT_MAX).await;
            });
        }
        context.clock.sleep(ANSWER_SEARCH_PAUSE).await;
        let began = context.clock.now();
        let _room = memory.reserve(BOB, HUGE).await.unwrap();
        assert!(context.clock.now() - began < 3 * ANSWER_STALL_MAX);
    });
}

#[test]
fn the_large_answers_of_one_account_leave_room_for_another() {
    sim::run(7, |context| async move {
        let memory = memory(&context);
        for _ in 0..8 {
            let (memory, clock) = (Arc::clone(&memory), context.clock.clone());
            context.tasks.spawn("greedy client", OnExit::Ignore, async move {
                let _room = memory.reserve(ANN, MIB).await;
                clock.sleep(ANSWER_WAIT_MAX).await;
            });
        }
        context.clock.sleep(ANSWER_SEARCH_PAUSE).await;
        assert!(memory.room_for(BOB).try_grow_to(MIB));
    });
}

#[test]
fn a_request_that_finds_no_room_gets_slow_down() {
    sim::run(6, |context| async move {
        let memory = memory(&context);
        let _of_a_running_delete = memory.reserve(ANN, HUGE).await.unwrap();
        assert_eq!(memory.reserve(BOB, 1).await.err().map(|error| error.code), Some(S3ErrorCode::SlowDown));
    });
}

#[test]
fn the_answer_to_a_delete_fits_into_its_reservation() {
    let cdata = format!("<![CDATA[{}]]>", "<&".repeat(500));
    let entries = [("k".to_owned(), 1_000), ("\"".repeat(8_000), 250), (cdata, 1_000), ("&#1;\r".repeat(300), 1_000)];
    for (key, count) in entries {
        let entry = format!("<Object><Key>{key}</Key></Object>");
        let document = format!("<Delete>{}</Delete>", entry.repeat(count));
        let results = DeleteTargets::parse(document.as_bytes()).unwrap().entries.into_iter().map(|entry| {
            let error = entry.target.err().unwrap_or_else(|| S3ErrorCode::AccessDenied.into());
            DeleteResult { key: entry.key, version_id: entry.version_id, outcome: DeleteOutcome::Failed(error) }
        });
        let response = DeleteObjectsOutput {
            quiet: false,
            encoding: cairn_s3::operation::KeyEncoding::Plain,
            results: results.collect(),
        }
        .into_response();
        let S3Body::Document(answer) = response.body else { panic!("the answer has no document") };
        assert!(answer.len() as u64 <= delete_answer_bytes(document.as_bytes()).unwrap(), "{}", &key[..1]);
    }
    assert_eq!(delete_answer_bytes(b"<Delete><Object><Key>k</Key></Object></Delete>"), None);
}
