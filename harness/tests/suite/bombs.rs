//! `decode` refuses a decompression bomb quickly and in little memory, and says why.

use std::io::Write as _;
use std::process::{Command, Output, Stdio};

use records::{Codec, OwnedBatch, OwnedRecord};

use crate::capped::capped;
use crate::corpus::batches::{HEADER, set_checksums, set_length};

const SIZE_LIMIT: &str = "exceed the size limit";

/// The limits for a refusal.
fn tight() -> Command {
    capped(162, Some(10))
}

fn decode(mut command: Command, bytes: &[u8], options: &[&str], stdout: Stdio) -> Output {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, bytes).unwrap();
    command.arg("decode").args(options).arg(format!("@{}", file.path().display())).stdout(stdout).output().unwrap()
}

fn zeros(codec: Codec, count: usize) -> Vec<u8> {
    let record = OwnedRecord { value: Some(vec![0; count]), ..OwnedRecord::default() };
    OwnedBatch { codec, ..OwnedBatch::new(vec![record]) }.encode().unwrap()
}

fn repaired(mut bytes: Vec<u8>) -> Vec<u8> {
    set_length(&mut bytes);
    set_checksums(&mut bytes);
    bytes
}

/// A batch of one record with this compressed payload.
fn batch(codec: Codec, payload: &[u8]) -> Vec<u8> {
    repaired([&zeros(codec, 0)[..HEADER], payload].concat())
}

/// A message with magic 0 and no key.
fn message(codec: Codec, value: &[u8]) -> Vec<u8> {
    let length = u32::try_from(value.len()).unwrap().to_be_bytes();
    repaired([&[0; 17][..], &codec.number().to_be_bytes()[1..], &[0xff; 4], &length, value].concat())
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    writer.write_all(bytes).unwrap();
    writer.finish().unwrap()
}

/// A payload that expands to 300 MiB.
fn payload(codec: Codec) -> Vec<u8> {
    let one = zeros(codec, 1 << 20).split_off(HEADER);
    // Only the first frame of lz4 is read, so its blocks are repeated between its header and its end mark.
    let (start, end) = if codec == Codec::Lz4 { (7, one.len() - 4) } else { (0, one.len()) };
    [&one[..start], &one[start..end].repeat(300), &one[end..]].concat()
}

/// A zstd frame with a window of 2 to the power of `window`, and blocks that each stand for 128 KiB of zeros (RFC 8878).
fn zstd_frame(window: u8, blocks: usize) -> Vec<u8> {
    [&[0x28, 0xb5, 0x2f, 0xfd, 0, (window - 10) << 3][..], &[2, 0, 0x10, 0].repeat(blocks), &[1, 0, 0]].concat()
}

/// The body of a Produce request v3 for one partition.
fn produce(records: &[u8]) -> Vec<u8> {
    let start = codec::parse_hex("ffff 0001 00000000 00000001 000174 00000001 00000000").unwrap();
    [&start[..], &u32::try_from(records.len()).unwrap().to_be_bytes(), records].concat()
}

const PRODUCE: [&str; 6] = ["--request", "--body", "--api", "Produce", "--version", "3"];

fn assert_refused(name: &str, records: &[u8], code: i32, why: &str) {
    let says = |output: &Output| String::from_utf8_lossy(&output.stdout).contains(why);
    for format in ["text", "json"] {
        let output = decode(tight(), records, &["--format", format], Stdio::piped());
        assert!(output.status.code() == Some(code) && says(&output), "{name}, {format}: {output:?}");
    }
    let output = decode(tight(), &produce(records), &[&PRODUCE[..], &["--format", "json"]].concat(), Stdio::piped());
    assert!(output.status.code() == Some(code) && says(&output), "{name}: {}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn a_bomb_in_each_codec_is_refused() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let payload = payload(codec);
        assert_refused(codec.name(), &batch(codec, &payload), 2, SIZE_LIMIT);
        if codec != Codec::Zstd {
            assert_refused(codec.name(), &message(codec, &payload), 2, SIZE_LIMIT);
        }
    }
}

#[test]
fn bombs_of_old_messages_are_refused() {
    let nested = (0..3).fold(payload(Codec::Gzip), |inner, _| gzip(&message(Codec::Gzip, &inner)));
    assert_refused("nested", &message(Codec::Gzip, &nested), 1, "compressed messages are nested");
    let many = gzip(&message(Codec::None, b"").repeat(10_000)).repeat(100);
    assert_refused("many", &message(Codec::Gzip, &many), 2, "more than 200000 records");
}

#[test]
fn the_window_of_a_zstd_frame_takes_no_memory() {
    assert_refused("128 MiB", &batch(Codec::Zstd, &zstd_frame(27, 8000)), 2, SIZE_LIMIT);
    // libzstd has the same limit on a window.
    assert_refused("2 TiB", &batch(Codec::Zstd, &zstd_frame(41, 8000)), 1, "window_size");
    let valid = batch(Codec::Zstd, &[&zeros(Codec::Zstd, 1)[HEADER..], &zstd_frame(27, 0)].concat());
    let output = decode(capped(62, None), &valid, &[], Stdio::piped());
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn frames_that_fail_late_use_up_the_limit_of_their_message() {
    let mut frame = zstd_frame(27, 250);
    frame.truncate(frame.len() - 3);
    let output = decode(tight(), &produce(&batch(Codec::Zstd, &frame).repeat(1000)), &PRODUCE, Stdio::piped());
    assert!(output.status.code() == Some(1) && String::from_utf8_lossy(&output.stdout).contains(SIZE_LIMIT));
}

#[test]
fn records_just_within_the_limit_are_printed_in_little_memory() {
    let many = message(Codec::Gzip, &gzip(&message(Codec::None, b"").repeat(10_000)).repeat(10));
    // A zero takes six bytes in JSON.
    for records in [many, zeros(Codec::Gzip, 20 << 20)] {
        for format in [["--format", "text"], ["--format", "json"]] {
            for (bytes, options) in [(&records, &[][..]), (&produce(&records), &PRODUCE)] {
                let output = decode(capped(162, None), bytes, &[options, &format].concat(), Stdio::null());
                assert!(output.status.success(), "{options:?} {format:?}: {output:?}");
            }
        }
    }
}

#[test]
fn a_gzipped_file_is_refused_at_the_limit_of_a_message() {
    let bomb = gzip(&[0xff; 1 << 20]).repeat(2000);
    let output = decode(capped(662, Some(30)), &bomb, &["--request"], Stdio::piped());
    assert!(
        output.status.code() == Some(2) && String::from_utf8_lossy(&output.stderr).contains("256 MiB"),
        "{output:?}"
    );
}
