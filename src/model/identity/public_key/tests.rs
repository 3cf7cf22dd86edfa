//! OpenSSL has made the key, its fingerprint and the signature.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::{Fingerprint, PublicKey, PublicKeyError, PublicKeyId};

const PEM: &str = include_str!("../../golden/public_key.pem");
const FINGERPRINT: &str = "3d:b6:96:6a:74:2e:9e:7c:c8:cc:d4:74:4e:df:a4:c2";

#[test]
fn a_key_reads_alike_in_every_way_that_people_save_it() {
    let key = PublicKey::from_pem(PEM).unwrap();
    assert_eq!(key.fingerprint().to_string(), FINGERPRINT);
    for text in [
        include_str!("../../golden/public_key_pkcs1.pem"),
        &format!("\u{feff}{}OCI_API_KEY", PEM.replace('\n', "\r\n")),
        &PEM.replace('\n', " "),
        &PEM.replace('\n', ""),
    ] {
        assert_eq!(PublicKey::from_pem(text).as_ref(), Ok(&key), "{text}");
    }
}

#[test]
fn other_texts_are_refused() {
    for (text, error) in [
        (String::new(), PublicKeyError::Form),
        ("ssh-rsa AAAA".to_owned(), PublicKeyError::Form),
        (PEM.repeat(2), PublicKeyError::Form),
        (PEM[..200].to_owned(), PublicKeyError::Form),
        (PEM.replace("PUBLIC", "RSA PUBLIC"), PublicKeyError::NotRsa),
        (PEM.replace("PUBLIC", "ENCRYPTED PRIVATE"), PublicKeyError::Private),
        (format!("{PEM}{}", PEM.replace("PUBLIC", "PRIVATE")), PublicKeyError::Private),
    ] {
        assert_eq!(PublicKey::from_pem(&text), Err(error), "{text}");
    }
}

#[test]
fn a_signature_fits_only_its_message() {
    let key = PublicKey::from_pem(PEM).unwrap();
    let signature = BASE64_STANDARD.decode(include_str!("../../golden/public_key_signature.txt").trim()).unwrap();
    assert!(key.verifies(b"date: today", &signature));
    assert!(!key.verifies(b"date: tomorrow", &signature));
    assert!(!key.verifies(b"date: today", &signature[1..]) && !key.verifies(b"date: today", b""));
}

#[test]
fn a_key_id_keeps_its_access_key_and_names_one_account() {
    let text = format!("ocid1.tenancy.oc1..000000000000/ocid1.user.oc1..000000000000/{FINGERPRINT}");
    assert_eq!(PublicKeyId::parse(&text).unwrap().access_key(), "RSAMZ6U3QUSOUDUCAIZR3RI3SYOWW5CR");
    for wrong in [text.replacen("0/", "1/", 1), format!("{text}/"), format!("{text}:00"), text.replace(':', "")] {
        assert_eq!(PublicKeyId::parse(&wrong), None, "{wrong}");
    }
    assert_eq!(Fingerprint::parse(&FINGERPRINT.to_uppercase()), Fingerprint::parse(FINGERPRINT));
}
