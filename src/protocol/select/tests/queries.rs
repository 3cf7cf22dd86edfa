//! The meaning of SQL where it is Select's own. `tests/clients/test_select_duckdb.py` compares the rest with DuckDB.

use cairn_types::s3::select::InputFormat;
use proptest::prelude::{prop_assert_eq, proptest};

use super::{answer, as_csv, csv, request};
use crate::Fault;

pub(super) const RECORD: &str =
    r#"{"n": 7, "t": "7", "z": null, "from": 1, "Up": {"list": [1, {"é": "x\ny"}]}, "up": 2}"#;

pub(super) const VALUES: &[(&str, &str)] = &[
    ("0.1 + 0.2, 7 / 2, 7.0 / 2, n / 2, t / 2, -7 % 3, - -1, -0.0", "0.3,3,3.5,3,3.5,-1,1,0"),
    ("9223372036854775807 + 1, 1e3, 1.5e-3, 1e100 * 10, .5", "9223372036854775808,1000,0.0015,1e101,0.5"),
    ("int('7.9'), int(' -7 '), float(7) / 2, int(''), CAST(2.345 AS DECIMAL(5, 2))", "7,-7,3.5,,2.35"),
    ("t = 7, t < 10, t < '10', 'a' = 1, 'a' <> 1, z = z, n = 7 = TRUE", "true,true,false,false,true,,true"),
    ("z IS NULL, z IS MISSING, q IS NULL, q IS MISSING, n IS NOT MISSING", "true,false,true,true,true"),
    ("z AND FALSE, z OR TRUE, z AND TRUE, NOT z, 1 IN (2, NULL), 1 IN Up.list", "false,true,,,,true"),
    ("s.from, s['n'], S.N, s.\"N\", up, Up.list[0], _1.n, n.x, CHAR_LENGTH(Up.list[1].é)", "1,7,7,,2,1,7,,3"),
    ("SUBSTRING('äöü', 0, 3), SUBSTRING('äöü' FROM -4), SUBSTRING('äöü', 9), 'it''s' || n", "äö,äöü,,it's7"),
    ("TRIM(LEADING '12' FROM '121a1'), TRIM(BOTH FROM ' a '), UPPER('ß') -- note\n", "a1,a,SS"),
    ("'5%' LIKE '_!%' ESCAPE '!', '55' LIKE '%!%%' ESCAPE '!', '_a' LIKE '%_a' ESCAPE '%'", "true,false,true"),
    ("CASE n WHEN 1 THEN 1 / 0 WHEN 7 THEN 'b' END, COALESCE(q, z, 3), /* a */ NULLIF(n, 7)", "b,3,"),
    ("UTCNOW(), `2007T`", "2023-11-14T22:13:20Z,2007-01-01T00:00:00Z"),
    ("TO_TIMESTAMP('20240131T120000.50-0530')", "2024-01-31T12:00:00.5-05:30"),
    ("DATE_ADD(month, 1, '2024-01-31'), `2024-01-01T01:00+01:00` = '2024-01-01'", "2024-02-29T00:00:00Z,true"),
    ("DATE_DIFF(year, '2010-06T', '2011-05T'), DATE_DIFF(month, '2010-03-01', '2010-01-02')", "0,-1"),
    (
        "DATE_DIFF(day, '2010-01-01T23:00', '2010-01-02T01:00'), EXTRACT(TIMEZONE_HOUR FROM '2010-01-01T23:00-08')",
        "0,-8",
    ),
    ("TO_STRING(`1969-07-20T20:18Z`, 'MMM d yy h:mm a ''at'' SS X xxx')", "Jul 20 69 8:18 PM at 00 Z +00:00"),
    ("COUNT(*), COUNT(z), SUM(z), AVG(n) + 1, MAX(t)", "1,0,,8,7"),
];

fn select(list: &str) -> Result<String, Fault> {
    answer(&as_csv(request(InputFormat::JsonLines, &format!("SELECT {list} FROM S3Object s;"))), RECORD)
}

#[test]
fn expressions_have_their_values() {
    for (list, expected) in VALUES {
        assert_eq!(select(list).as_deref(), Ok(*expected), "{list}");
    }
}

#[test]
fn wrong_expressions_have_their_faults() {
    let cases: [(Fault, &[&str]); 4] = [
        (Fault::Syntax, &["", "1 +", "(1", "'a", "*, n", "n, COUNT(*)", "SUM(MAX(n))", "s.a[*]", "DISTINCT n", "1x"]),
        (Fault::Cast, &["int('1,5')", "int(1e30)", "'a' < 1", "`2023-02-29`", "NOT 'a'", "SUM('nan')"]),
        (Fault::Argument, &["1 / 0", "LOWER()", "DATE_ADD(year, 9000, UTCNOW())", "TO_STRING(UTCNOW(), 'Q')"]),
        (Fault::Like, &["t LIKE 'a!' ESCAPE '!'", "t LIKE 'a' ESCAPE '!!'"]),
    ];
    for (fault, lists) in cases {
        for list in lists {
            assert_eq!(select(list), Err(fault), "{list}");
        }
    }
}

#[test]
fn min_and_max_of_text_are_numeric_if_all_values_are_numbers() {
    let query = as_csv(request(csv(), "SELECT MIN(a), MAX(a), MIN(b), MAX(b) FROM S3Object LIMIT 1"));
    assert_eq!(answer(&query, "a,b\n9,9\n,x\n10,10\n").unwrap(), "9,10,10,x");
}

fn is_like(text: &[char], pattern: &[char]) -> bool {
    match (pattern, text) {
        ([], _) => text.is_empty(),
        (['%', rest @ ..], _) => (0..=text.len()).any(|start| is_like(&text[start..], rest)),
        ([wanted, rest @ ..], [letter, text @ ..]) => ['_', *letter].contains(wanted) && is_like(text, rest),
        (_, []) => false,
    }
}

proptest! {
    #[test]
    fn like_agrees_with_trying_every_split(text in "[aä]{0,6}", pattern in "[aä%_]{0,6}") {
        let expected = is_like(&Vec::from_iter(text.chars()), &Vec::from_iter(pattern.chars()));
        prop_assert_eq!(select(&format!("'{text}' LIKE '{pattern}'")), Ok(expected.to_string()));
    }
}

#[test]
fn strings_keep_their_order_and_their_zeros_in_min_and_max() {
    let cast = as_csv(request(csv(), "SELECT MAX(CAST(z AS STRING)), MAX(z) FROM S3Object"));
    assert_eq!(answer(&cast, "z\n01234\n09999\n").unwrap(), "09999,9999");
    let json = as_csv(request(InputFormat::JsonLines, "SELECT MIN(z), MAX(z) FROM S3Object"));
    assert_eq!(answer(&json, r#"{"z":"007"} {"z":"10"} {"z":"9"}"#).unwrap(), "007,9");
}

#[test]
fn the_numbers_of_a_csv_column_keep_their_order_through_functions() {
    for argument in
        ["TRIM(p)", "COALESCE(p, 0)", "NULLIF(p, 'N/A')", "CASE WHEN p > 0 THEN p END", "CASE 1 WHEN 1 THEN p END"]
    {
        let query = as_csv(request(csv(), &format!("SELECT MIN({argument}), MAX({argument}) FROM S3Object")));
        assert_eq!(answer(&query, "p\n9\n100\n25\n").unwrap(), "9,100", "{argument}");
    }
}
