use super::{BucketArn, Conditions, ReplicationConfiguration};
use crate::error::S3ErrorCode::{self, InvalidArgument, InvalidRequest, InvalidTag, MalformedXML};

const ON: &str = "<Status>Enabled</Status>";
const BUCKET: &str = "<Bucket>arn:aws:s3:::other</Bucket>";
const NO_MARKERS: &str = "<DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication>";
const TAG: &str = "<Tag><Key>k</Key><Value>v</Value></Tag>";
const TIME: &str = "<ReplicationTime><Status>Enabled</Status><Time><Minutes>15</Minutes></Time></ReplicationTime>";
const METRICS: &str =
    "<Metrics><Status>Enabled</Status><EventThreshold><Minutes>15</Minutes></EventThreshold></Metrics>";
const KMS_KEY: &str = "<EncryptionConfiguration><ReplicaKmsKeyID>key</ReplicaKmsKeyID></EncryptionConfiguration>";
const OWNER: &str = "<AccessControlTranslation><Owner>Destination</Owner></AccessControlTranslation>";

fn document(rules: &str) -> String {
    let root = "ReplicationConfiguration";
    format!("<{root} xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Role>role</Role>{rules}</{root}>")
}

fn parse(rules: &str) -> Result<ReplicationConfiguration, S3ErrorCode> {
    ReplicationConfiguration::parse(document(rules).as_bytes()).map_err(|error| error.code)
}

/// Returns a rule of S3's second, newer schema, which has a `Filter`.
fn filtered(filter: &str) -> String {
    let destination = format!("<Destination>{BUCKET}</Destination>");
    format!("<Rule><ID>one</ID><Priority>1</Priority><Filter>{filter}</Filter>{ON}{destination}{NO_MARKERS}</Rule>")
}

/// Returns a rule of S3's first, older schema, which has a `Prefix` instead of a `Filter`.
fn prefixed(prefix: &str) -> String {
    format!("<Rule><ID>of {prefix}</ID><Prefix>{prefix}</Prefix>{ON}<Destination>{BUCKET}</Destination></Rule>")
}

fn with_destination(elements: &str) -> String {
    filtered("").replace(BUCKET, &format!("{BUCKET}{elements}"))
}

fn selecting(rule: &str, element: &str) -> String {
    let selection = format!("<SourceSelectionCriteria><{element}>{ON}</{element}></SourceSelectionCriteria>");
    rule.replace("<Destination>", &format!("{selection}<Destination>"))
}

#[test]
fn a_configuration_is_written_as_it_was_read() {
    let everything = format!("<Account>1</Account><StorageClass>GLACIER</StorageClass>{OWNER}{KMS_KEY}{TIME}{METRICS}");
    for rules in [
        prefixed(""),
        prefixed("a/") + &prefixed("b &amp; c/"),
        prefixed("").replace("<Prefix></Prefix>", ""),
        filtered(""),
        filtered("<Prefix></Prefix>"),
        filtered(TAG),
        filtered(&format!("<And>{TAG}</And>")),
        filtered(&format!("<And><Prefix>a</Prefix>{TAG}<Not><Prefix>ab</Prefix></Not></And>")),
        filtered(&format!("<Not>{TAG}</Not>")),
        filtered(&format!("<Not><Or><Prefix>a</Prefix><Prefix>b</Prefix>{TAG}</Or></Not>")),
        filtered("").replace(
            "<Destination>",
            &format!("<ExistingObjectReplication>{ON}</ExistingObjectReplication><Destination>"),
        ),
        filtered("").replace(":::other", ":west::other"),
        selecting(&with_destination(&everything), "SseKmsEncryptedObjects"),
        selecting(&with_destination(&format!("<Metrics>{ON}</Metrics>")), "ReplicaModifications"),
    ] {
        let written = parse(&rules).expect(&rules).to_xml();
        assert_eq!(written.strip_prefix(crate::xml::DECLARATION), Some(document(&rules).as_str()));
    }
}

#[test]
fn a_rule_without_an_id_gets_an_unused_one() {
    let rules = prefixed("a").replace("<ID>of a</ID>", "") + &prefixed("b").replace("of b", "rule-1");
    let ids: Vec<_> = parse(&rules).expect("valid").rules.into_iter().map(|rule| rule.id).collect();
    assert_eq!(ids, ["rule-2", "rule-1"]);
}

#[test]
fn only_the_first_schema_replicates_delete_markers_by_default() {
    assert!(parse(&prefixed("")).expect("valid").rules[0].selects_markers());
    assert!(!parse(&filtered("")).expect("valid").rules[0].selects_markers());
    assert!(parse(&filtered("").replace("Disabled", "Enabled")).expect("valid").rules[0].selects_markers());
}

#[test]
fn the_conditions_of_a_filter_include_its_exclusions() {
    let filter = format!(
        "<And><Prefix>a</Prefix>{TAG}<Not><Or><Prefix>ab</Prefix>{}</Or></Not></And>",
        TAG.replace(">k<", ">x<")
    );
    let configuration = parse(&filtered(&filter)).expect("valid");
    let expected = Conditions {
        prefix: "a",
        tags: &[("k".to_owned(), "v".to_owned())],
        excluded_prefixes: &["ab".to_owned()],
        excluded_tags: &[("x".to_owned(), "v".to_owned())],
    };
    assert_eq!(configuration.rules[0].scope.conditions(), expected);
}

#[test]
fn each_faulty_configuration_gets_its_error() {
    let plain = filtered("");
    let second = plain.replace("one", "two").replace(">1<", ">2<");
    let many = |count: usize, rule: &dyn Fn(usize) -> String| (0..count).map(rule).collect::<String>();
    let numbered = |number: usize| plain.replace("one", &number.to_string()).replace("y>1<", &format!("y>{number}<"));
    for (rules, code) in [
        (String::new(), MalformedXML),
        (plain.replace(ON, ""), MalformedXML),
        (plain.replace(ON, "<Status>enabled</Status>"), MalformedXML),
        (plain.replace(ON, &format!("{ON}<Colour/>")), MalformedXML),
        (plain.replace(ON, &format!("{ON}<Prefix/>")), MalformedXML),
        (plain.replace(BUCKET, ""), MalformedXML),
        (plain.replace(">1<", ">4294967296<"), MalformedXML),
        (filtered(&format!("<Prefix/>{TAG}")), MalformedXML),
        (filtered("<Not/>"), MalformedXML),
        (filtered("<Not><Or/></Not>"), MalformedXML),
        (filtered(&format!("<Not><Prefix/>{TAG}</Not>")), MalformedXML),
        (filtered(&format!("<Not><Or>{}</Or></Not>", TAG.repeat(101))), MalformedXML),
        (with_destination("<StorageClass>COLD</StorageClass>"), MalformedXML),
        (with_destination(&OWNER.replace(">Destination<", ">Source<")), MalformedXML),
        (with_destination(&format!("<ReplicationTime>{ON}</ReplicationTime>{METRICS}")), MalformedXML),
        (plain.replace(">1<", ">-1<"), InvalidArgument),
        (plain.replace("one", &"x".repeat(256)), InvalidArgument),
        (plain.clone() + &second.replace("two", "one"), InvalidArgument),
        (with_destination(&format!("{}{METRICS}", TIME.replace("15", "14"))), InvalidArgument),
        (with_destination(&METRICS.replace("15", "16")), InvalidArgument),
        (prefixed("").replace("<Prefix>", &format!("<Prefix>{}", "p".repeat(1_025))), InvalidArgument),
        (filtered(&TAG.replace(">k<", "><")), InvalidTag),
        (plain.replace("<Priority>1</Priority>", ""), InvalidRequest),
        (plain.replace(NO_MARKERS, ""), InvalidRequest),
        (plain.clone() + &second.replace(">2<", ">1<"), InvalidRequest),
        (plain.clone() + &prefixed("a"), InvalidRequest),
        (filtered(TAG).replace("Disabled", "Enabled"), InvalidRequest),
        (filtered(&format!("<Not>{TAG}</Not>")).replace("Disabled", "Enabled"), InvalidRequest),
        (filtered(&format!("<And>{TAG}{TAG}</And>")), InvalidRequest),
        (with_destination(TIME), InvalidRequest),
        (with_destination(KMS_KEY), InvalidRequest),
        (with_destination(OWNER), InvalidRequest),
        (selecting(&plain, "SseKmsEncryptedObjects"), InvalidRequest),
        (selecting(&prefixed(""), "ReplicaModifications"), InvalidRequest),
        (prefixed("").replace(ON, &format!("{ON}<Priority>1</Priority>")), InvalidRequest),
        (prefixed("").replace(ON, &format!("{ON}{NO_MARKERS}")), InvalidRequest),
        (prefixed("ab") + &prefixed("b") + &prefixed("a"), InvalidRequest),
        (prefixed("a") + &prefixed("b").replace("other", "third"), InvalidRequest),
        (many(29, &|number| numbered(number).replace("other", &format!("other{number}"))), InvalidRequest),
        (many(1_001, &numbered), InvalidRequest),
    ] {
        assert_eq!(parse(&rules).err(), Some(code), "{rules:.600}");
    }
    assert_eq!(parse(&many(1_000, &numbered)).expect("valid").rules.len(), 1_000);
    let without_role = document(&plain).replace("<Role>role</Role>", "");
    assert_eq!(ReplicationConfiguration::parse(without_role.as_bytes()).expect_err("no role").code, MalformedXML);
}

#[test]
fn an_arn_names_a_bucket_and_may_name_a_region() {
    for (text, region) in [("arn:aws:s3:::photos", None), ("arn:aws-cn:s3:west::photos", Some("west"))] {
        let arn = BucketArn::parse(text).expect(text);
        assert_eq!((arn.region.as_deref(), arn.bucket.as_str(), arn.to_string().as_str()), (region, "photos", text));
    }
    for text in ["", "photos", "arn:aws:s3:::", "arn:aws:s3:::photos/a", "arn:aws:sqs:::photos", "arn:aws:s3::1:photos"]
    {
        assert_eq!(BucketArn::parse(text).expect_err(text).code, InvalidArgument);
    }
}
