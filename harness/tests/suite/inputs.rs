//! Files as people have them.

use std::io::Write as _;

use crate::promises::suite;

#[test]
fn decode_reads_a_gzipped_file_and_suggests_the_at_sign() {
    let folder = tempfile::tempdir().unwrap();
    let mut zipped = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    zipped.write_all(b"000000100012000300000001ffff000278023100").unwrap();
    let zipped = zipped.finish().unwrap();
    std::fs::write(folder.path().join("whole.gz"), &zipped).unwrap();
    std::fs::write(folder.path().join("cut.gz"), &zipped[..zipped.len() - 9]).unwrap();
    let decode = |bytes| suite(folder.path(), &["decode", "--request", bytes]);
    assert!(decode("@whole.gz").1.starts_with("ApiVersionsRequest v3"));
    assert!(decode("@cut.gz").2.contains("cannot decompress"));
    assert!(decode("whole.gz").2.contains("did you mean @whole.gz?"));
}

#[test]
fn encode_takes_record_batches() {
    let value = r#"{"TopicData":[{"PartitionData":[{"Records":[{"Records":[{"Key":"k","Value":"v"}]}]}]}]}"#;
    let (_, hex, said) =
        suite(std::path::Path::new("."), &["encode", "--request", "--api", "Produce", "--version", "7", value]);
    // One record of 8 bytes: attributes, two deltas, the key, the value and no headers. Lengths are zigzag varints.
    assert!(hex.trim_end().ends_with("0000000110000000026b027600"), "{hex}{said}");
}
