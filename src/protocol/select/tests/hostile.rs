//! X2: no query and no file causes a panic, or work without end.

use std::sync::LazyLock;

use cairn_types::s3::select::{Compression, InputFormat, SelectRequest};
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::sample::Index;
use serde_json::value::RawValue;

use super::files::{ALL, compress, long_delimiters};
use super::queries::{RECORD, VALUES};
use super::{TestHost, answer, as_csv, csv, parquet, request};
use crate::Fault;
use crate::limits::RECORD_BYTES_MAX;

fn select(list: &str, field: &str) -> Result<String, Fault> {
    answer(&as_csv(request(csv(), &format!("SELECT {list} FROM S3Object"))), format!("a\n{field}\n"))
}

#[test]
fn deep_nesting_is_refused_and_long_chains_work() {
    for (before, after) in [("(", ")"), ("NOT ", ""), ("- ", ""), ("int(", ")"), ("", "=1"), ("", ".a")] {
        assert_eq!(select(&format!("{}a{}", before.repeat(10_000), after.repeat(10_000)), "1"), Err(Fault::Syntax));
    }
    assert_eq!(select(&format!("0{}", "+1".repeat(10_000)), "1").unwrap(), "10000");
    assert_eq!(select(&format!("{}TRUE", "a=2 OR ".repeat(10_000)), "1").unwrap(), "true");
    assert_eq!(answer(&request(InputFormat::JsonDocument, ALL), "[".repeat(100_000)), Err(Fault::Json));
}

#[test]
fn records_end_at_one_mebibyte() {
    let largest = "x".repeat(RECORD_BYTES_MAX);
    assert_eq!(select("CHAR_LENGTH(a)", &largest).unwrap(), RECORD_BYTES_MAX.to_string());
    assert_eq!(select("a", &format!("1\n{}\n2", &largest[1..])).unwrap().len(), RECORD_BYTES_MAX + 3);
    for (list, more) in [("1", "x"), ("a, a", ""), ("CHAR_LENGTH(a || a)", "")] {
        assert_eq!(select(list, &format!("{largest}{more}")), Err(Fault::RecordTooLarge), "{list}");
    }
    assert_eq!(select(&["MAX(a)"; 40].join(","), &largest), Err(Fault::MemoryTooSmall));
    assert_eq!(select("1", &",".repeat(20_000)), Err(Fault::Csv));
    assert_eq!(answer(&request(InputFormat::JsonLines, ALL), format!("\"{largest}\"")), Err(Fault::RecordTooLarge));
}

#[test]
fn a_compression_bomb_is_refused() {
    let bomb = compress(Compression::Bzip2, &vec![b' '; 1 << 20]).repeat(10_000);
    let query = SelectRequest { compression: Compression::Bzip2, ..request(InputFormat::JsonLines, ALL) };
    assert_eq!(answer(&query, bomb), Err(Fault::Compression));
}

#[test]
fn like_with_many_wildcards_ends() {
    let field = "a".repeat(500_000);
    assert_eq!(select(&format!("a LIKE '{}b'", "%a%_".repeat(20_000)), &field).unwrap(), "false");
    assert_eq!(select(&format!("a LIKE '%{}b%'", "a".repeat(100_000)), &field).unwrap(), "false");
    assert_eq!(select(&format!("a LIKE '%{}b%'", "_".repeat(100_000)), &field), Err(Fault::Like));
}

static FILES: LazyLock<Vec<(SelectRequest, Vec<u8>)>> = LazyLock::new(|| {
    let mut files = vec![
        (request(long_delimiters(), ALL), r"a§b^Y'§\'^Y'§2^Y#^Y3".into()),
        (request(InputFormat::JsonLines, ALL), RECORD.into()),
        (request(InputFormat::JsonDocument, "SELECT s, s.é FROM S3Object[*].*.list[*] s"), RECORD.into()),
    ];
    for compression in [Compression::None, Compression::Gzip, Compression::Bzip2] {
        let file = compress(compression, "\u{feff}a,b\r\n1,\"é\"\"\n\"\n#\n\n2,3".as_bytes());
        files.push((SelectRequest { compression, ..request(csv(), ALL) }, file));
    }
    files.extend(parquet::samples().into_iter().map(|file| (request(InputFormat::Parquet, ALL), file)));
    files
});

const WORDS: &str = "( ) , ' \" ` . [ ] * % / - || é NULL NOT FROM s Up 0 9223372036854775807 -9223372036854775807-1 \
                     79228162514264337593543950335 1e-28 1e999 1e-2147483648 '9999-12-31T23:59-23:59' ''";

/// Checks that a query fails, or gives valid JSON.
fn check(request: &SelectRequest, file: &[u8]) {
    let result = TestHost::new(file, 50).run(request).unwrap_or_default();
    assert!(serde_json::Deserializer::from_str(&result).into_iter::<&RawValue>().all(|record| record.is_ok()));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(ProptestConfig::default().cases * 8))]

    #[test]
    fn a_mutated_file_gives_a_result_or_an_error(
        sample: Index,
        edits in vec((any::<Index>(), 0..8, any::<u8>()), 1..4),
    ) {
        let (request, mut file) = sample.get(&FILES).clone();
        for (place, kind, byte) in edits {
            let place = place.index(file.len());
            match kind {
                0 => _ = file.remove(place),
                1 => file.insert(place, file[usize::from(byte) % file.len()]),
                2 => file[place..].iter_mut().take(4).for_each(|byte| *byte = 0xFF),
                3 | 4 => file[place] ^= 1 << (byte % 8),
                5 | 6 => file[place] = byte % 20,
                _ => file[place] = byte,
            }
        }
        check(&request, &file);
    }

    #[test]
    fn a_mutated_query_gives_a_result_or_an_error(sample: Index, edits in vec(any::<[Index; 2]>(), 1..3)) {
        let query = format!("SELECT {} FROM S3Object s WHERE n > 1", sample.get(VALUES).0);
        let spaced = query.replace('(', " ( ").replace(')', " ) ").replace(',', " , ");
        let mut words: Vec<&str> = spaced.split(' ').filter(|word| !word.is_empty()).collect();
        let others: Vec<&str> = WORDS.split(' ').chain([""]).chain(words.clone()).collect();
        for [place, other] in edits {
            *place.get_mut(&mut words) = *other.get(&others);
        }
        check(&request(InputFormat::JsonLines, &words.join(" ")), RECORD.as_bytes());
    }
}
