//! Writes record batches that stand alone, as in a broker's `.log` file. It streams their records, because a few
//! compressed kilobytes can be hundreds of megabytes of JSON.

use std::io::{self, Write};

use anstyle::Style;
use records::{ReadBatch, ReadError};
use serde_json::to_writer;

use crate::json::{write_batches, write_offsets};
use crate::offsets;
use crate::text::{VisibleJson, counted};

/// One batch of a file. A compressed message of an old format is read as several.
pub struct Entry {
    /// The offset of its first byte in the file.
    pub position: usize,
    /// Its size in bytes.
    pub length: usize,
    /// Its content.
    pub read: Result<Vec<ReadBatch>, ReadError>,
    /// Whether the records are those of `__consumer_offsets`.
    pub has_offsets: bool,
    /// Whether the bytes may be something other than batches.
    pub is_guessed: bool,
}

impl Entry {
    fn batches(&self) -> &[ReadBatch] {
        self.read.as_deref().unwrap_or_default()
    }

    fn error(&self) -> Option<String> {
        self.read.as_ref().err().map(|error| error.to_string().trim_start_matches("batch 0: ").to_owned())
    }

    /// Writes a line of JSON. Returns false if a record of `__consumer_offsets` is not valid.
    pub fn json(&self, out: &mut dyn Write) -> io::Result<bool> {
        write!(out, "{{\"position\":{},\"length\":{},\"batches\":", self.position, self.length)?;
        write_batches(self.batches(), out)?;
        let is_valid = !self.has_offsets || write_offsets(self.batches(), out)?;
        out.write_all(if self.is_guessed { b",\"guessed\":[\"message\"]" } else { b"" })?;
        out.write_all(b",\"error\":")?;
        to_writer(&mut *out, &self.error())?;
        out.write_all(b"}\n").map(|()| is_valid)
    }

    /// Writes a one-line summary.
    pub fn headline(&self, style: Style, out: &mut dyn Write) -> io::Result<()> {
        let what = match (&self.read, self.error().unwrap_or_default()) {
            (Err(ReadError::OverBudget(_)), why) => format!("not read: {why}"),
            (Err(_), why) => format!("invalid: {why}"),
            (Ok(all), _) => {
                let count: usize = all.iter().map(|one| one.batch().records.len()).sum();
                let first = all.first().map_or(0, |one| one.batch().base_offset);
                format!("{} from offset {first}: valid", counted(count, "record"))
            }
        };
        let guessed = if self.is_guessed { "guessed, " } else { "" };
        writeln!(
            out,
            "{style}batch at byte {}, {}, {guessed}{what}{style:#}",
            self.position,
            counted(self.length, "byte")
        )
    }

    /// Writes the header, and a line for each record. Returns false if a record of `__consumer_offsets` is not valid.
    pub fn text(&self, out: &mut dyn Write) -> io::Result<bool> {
        if let Some(serde_json::Value::Object(header)) = self.batches().first().map(ReadBatch::header) {
            let field = |(name, value): (&String, &serde_json::Value)| {
                format!("{name} {}", value.to_string().trim_matches('"'))
            };
            writeln!(out, "  {}", header.iter().map(field).collect::<Vec<_>>().join(", "))?;
        }
        let (mut is_valid, out) = (true, &mut VisibleJson(out));
        for one in self.batches() {
            for (record, json) in one.batch().records.iter().zip(one.records()) {
                out.write_all(b"    ")?;
                if self.has_offsets && !one.batch().is_control {
                    is_valid &= offsets::Record::from(record).write(out)?;
                } else {
                    to_writer(&mut *out, &json)?;
                }
                out.write_all(b"\n")?;
            }
        }
        Ok(is_valid)
    }
}
