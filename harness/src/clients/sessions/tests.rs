use std::collections::BTreeSet;

use codec::ErrorCode;
use serde_json::json;

use super::plan::Due;
use super::*;
use crate::case::cite;
use crate::server::model::{Standing, Stored};

#[test]
fn each_case_has_its_own_id_a_sentence_and_a_source() {
    for case in all() {
        let lints = case.head.lint(definitions::bundled(), &|_| cite::About::Message);
        assert_eq!(lints, [], "{}", case.head.slug);
    }
    assert_eq!(contents().len(), all().len());
    assert!(crate::all_cases::Cases::shared().clients.iter().all(|case| !case.head.slug.starts_with("session-")));
}

#[test]
fn the_guide_is_cited_only_for_what_it_says() {
    for request in faults::table() {
        for row in request.errors.iter().filter(|row| row.cite.is_none()) {
            let is_right = match row.client {
                Due::Retry | Due::Refresh => row.code.is_retriable(),
                Due::Report | Due::Abort | Due::Rejoin => !row.code.is_retriable(),
                Due::Either => true,
            };
            assert!(is_right, "{} {:?}", request.api, row.code.name());
        }
        let codes: BTreeSet<ErrorCode> = request.errors.iter().map(|row| row.code).collect();
        assert_eq!(codes.len(), request.errors.len(), "{}", request.api);
    }
}

#[test]
fn a_partitioner_is_named_by_where_its_keys_are() {
    let profile = |home: &dyn Fn(usize, &str) -> u32| {
        let mut partitions = vec![Vec::new(); 7];
        for (number, key) in partitioner::keys().chain(partitioner::keys()).enumerate() {
            let at = home(number, &key) as usize % 7;
            let standing = Standing::Committed;
            partitions[at].push(Stored { offset: 0, key: Some(key), value: None, is_idempotent: false, standing });
        }
        partitioner::profile(&partitions)
    };
    assert_eq!(
        profile(&|_, key| crc32fast::hash(key.as_bytes())),
        json!({ "partitioner": "CRC32", "agrees_with_java": false })
    );
    assert_eq!(profile(&|_, key| key.len() as u32)["partitioner"], "another hash");
    assert_eq!(profile(&|number, _| number as u32)["partitioner"], "ignores the key");
}

#[test]
fn murmur2_has_the_values_of_the_java_client() {
    // From Utils.murmur2 of kafka-clients 4.4.0.
    for (key, hash) in [
        ("", 275646681),
        ("a", -1563381124),
        ("ab", 316155434),
        ("kafka-7", -686822058),
        ("four", 299630654),
        ("gr\u{f6}\u{df}e", 588164084),
    ] {
        assert_eq!(partitioner::murmur2(key.as_bytes()).cast_signed(), hash, "{key}");
    }
}
