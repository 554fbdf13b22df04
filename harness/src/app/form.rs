//! The records that a program gets, and the ids by which the suite finds them again in its output.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};

pub(crate) const USUAL_TEMPLATE: &str = r#"{"id":"{id}","n":{n}}"#;
/// Stands for the id in a sample. It is as long as an id, so no length in a binary format changes.
const BLANK: &[u8] = b"000000000000";
/// A batch of the suite has to fit into a request.
const LONGEST: usize = 20_000;
/// The last digits of an id are the index of its record.
const INDEX_DIGITS: usize = 4;
pub(super) const MOST_RECORDS: usize = 10_usize.pow(INDEX_DIGITS as u32);

/// What a record's value looks like.
#[derive(Clone, Debug)]
pub(crate) enum Form {
    Template(String),
    /// The records take turns with them.
    Samples(Vec<Vec<u8>>),
}

impl Form {
    pub fn template(text: &str) -> anyhow::Result<Form> {
        ensure!(text.contains("{id}"), "it needs {{id}}, by which the suite finds a record in the output");
        ensure!(text.len() <= LONGEST, "it has more than {LONGEST} bytes");
        Ok(Form::Template(text.to_owned()))
    }

    /// Reads a sample from each line, in hex.
    pub fn samples(text: &str) -> anyhow::Result<Form> {
        let sample = |line: &str| {
            let bytes =
                codec::parse_hex(line).map_err(anyhow::Error::msg).context("give each sample in hex, on one line")?;
            ensure!(bytes.len() <= LONGEST, "the sample has more than {LONGEST} bytes");
            ensure!(
                bytes.windows(BLANK.len()).any(|part| part == BLANK),
                "the sample's id must be the text of twelve zeros"
            );
            Ok(bytes)
        };
        let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
        let samples = lines.map(|(number, line)| sample(line).with_context(|| format!("line {number}")));
        let samples = samples.collect::<anyhow::Result<Vec<_>>>()?;
        ensure!(!samples.is_empty(), "it has no sample");
        Ok(Form::Samples(samples))
    }

    pub(super) fn value(&self, ids: &Ids, index: usize) -> Vec<u8> {
        let id = ids.of(index);
        match self {
            Form::Template(text) => text.replace("{id}", &id).replace("{n}", &(index + 1).to_string()).into_bytes(),
            Form::Samples(samples) => {
                let mut bytes = samples[index % samples.len()].clone();
                while let Some(at) = bytes.windows(BLANK.len()).position(|part| part == BLANK) {
                    bytes[at..at + BLANK.len()].copy_from_slice(id.as_bytes());
                }
                bytes
            }
        }
    }
}

/// The ids of one trial. Twelve digits serve as a text, as a number, and as the end of a UUID.
#[derive(Clone, Debug)]
pub(super) struct Ids {
    prefix: String,
}

impl Ids {
    /// A database may still have the ids of another trial, or of an earlier run.
    pub fn new(run: u32, trial: usize) -> Ids {
        Ids { prefix: format!("{}{:03}", 10_000 + run % 90_000, trial % 1_000) }
    }

    pub fn of(&self, index: usize) -> String {
        format!("{}{index:0INDEX_DIGITS$}", self.prefix)
    }

    /// The indexes of the records whose ids occur in these bytes.
    pub fn found_in(&self, bytes: &[u8]) -> BTreeSet<usize> {
        let ends = bytes.windows(BLANK.len()).filter_map(|part| part.strip_prefix(self.prefix.as_bytes()));
        let digits = ends.filter(|end| end.iter().all(u8::is_ascii_digit));
        digits.filter_map(|digits| str::from_utf8(digits).ok()?.parse().ok()).collect()
    }

    /// The same for the key, the value and the headers of a record.
    pub fn in_record(&self, record: &records::OwnedRecord) -> BTreeSet<usize> {
        let headers = record.headers.iter().map(|(_, value)| value);
        [&record.key, &record.value].into_iter().chain(headers).flatten().flat_map(|part| self.found_in(part)).collect()
    }
}
