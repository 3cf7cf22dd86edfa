use cairn_sources::Entry;
use cairn_types::record::Record;
use cairn_types::{AccountId, BucketName, Digest128, UnixMillis, VersionOrder};

use super::bookmark::Bookmark;
use super::line::{BodyEvidence, Line, Outcome};
use super::{Tally, VerifyOrder};

#[test]
fn a_tally_stays_small_and_one_finding_spoils_the_verdict() {
    let long = "€\u{1b}".repeat(1_000);
    let entry = Entry { version_id: Some(long.clone()), size: Some(u64::MAX), ..Entry::default() };
    let one = |outcome| {
        Tally::of(long.as_bytes(), &[Line { entry: Some(&entry), outcome, detail: long.clone(), ..Line::default() }])
    };
    for finding in [Outcome::Extra, Outcome::Missing, Outcome::SetAside, Outcome::Different, Outcome::Conflict] {
        let mut tally = one(Outcome::ChangedByClient);
        assert!(tally.summary(Vec::new()).equal);
        for _ in 0..20 {
            tally.add(&one(finding));
            assert!(!tally.summary(Vec::new()).equal && tally.encode().len() < 4_096);
        }
    }
}

#[test]
fn the_records_keep_their_bytes() {
    let order = VerifyOrder {
        deep: true,
        started: UnixMillis(2),
        report_bucket: BucketName::parse("bkt").unwrap(),
        report_prefix: "p/".to_owned(),
        owner: AccountId { number: 5 },
        ..VerifyOrder::default()
    };
    let entry = Entry { size: Some(7), ..Entry::default() };
    let line =
        |outcome, body| Line { entry: Some(&entry), row: None, outcome, body: Some(body), detail: "d".to_owned() };
    let tally = Tally::of(
        b"k",
        &[line(Outcome::ChangedByClient, BodyEvidence::Checksum), line(Outcome::Extra, BodyEvidence::SizeOnly)],
    );
    let offsets = [(VersionOrder { time: 4, ..VersionOrder::default() }, 5)].into();
    let mark = Bookmark { key: "k".into(), versions: Digest128(2), done: 3, offsets, ..Bookmark::default() };
    assert_eq!(VerifyOrder::decode(order.encode()).unwrap(), order);
    assert_eq!(Tally::decode(tally.encode()).unwrap(), tally);
    assert_eq!(Bookmark::decode(mark.encode()).unwrap(), mark);
    let encoded = format!("{:x}\n{:x}\n{:x}\n", order.encode(), tally.encode(), mark.encode());
    assert_eq!(encoded, include_str!("../golden/verify.hex"));
}
