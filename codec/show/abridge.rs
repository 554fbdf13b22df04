//! Shortens the display of a huge message. One byte can take a line, so a whole display could have gigabytes.

use std::ops::Range;

use super::Message;
use crate::text::counted;

/// After this many lines, an abridged tree omits array elements, tags and records that have no anomaly or error.
const LINES: usize = 100_000;
/// An abridged hex dump shows at most this many bytes, and then only the rows with an anomaly or error.
pub(super) const BYTES: usize = 2 << 20;
/// The name of the line that stands for omitted lines.
pub(super) const OMITTED: &str = "...";

/// Decides which lines to omit.
pub(super) struct Abridger {
    /// The number of lines until omitting starts.
    lines_left: usize,
    /// The most bytes in a record that is shown.
    record: usize,
    /// The sorted offsets of the anomalies.
    anomalies: Vec<usize>,
}

impl Abridger {
    pub(super) fn of(message: &Message<'_>) -> Abridger {
        let parts = [&message.header, &message.body].into_iter().flatten();
        let mut anomalies: Vec<usize> =
            parts.flat_map(|part| part.tree.anomalies()).map(|one| one.start as usize).collect();
        anomalies.sort_unstable();
        let (lines_left, record) = if message.is_abridged { (LINES, BYTES) } else { (usize::MAX, usize::MAX) };
        Abridger { lines_left, record, anomalies }
    }

    pub(super) fn count_line(&mut self) {
        self.lines_left = self.lines_left.saturating_sub(1);
    }

    fn is_full(&self) -> bool {
        self.lines_left == 0
    }

    /// Whether to omit a record. A compressed one may be far larger than its message.
    pub(super) fn omits_record(&self, record: &records::Record<'_>) -> bool {
        let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        // The JSON of an empty header has about 20 bytes.
        let headers = || record.headers().map(|(key, value)| 20 + key.len() + length(value)).sum::<usize>();
        self.is_full() || length(record.key) + length(record.value) + headers() > self.record
    }

    pub(super) fn omits(&self, span: &Range<usize>) -> bool {
        let next_anomaly = || self.anomalies.get(self.anomalies.partition_point(|at| *at < span.start));
        self.is_full() && next_anomaly().is_none_or(|at| *at >= span.end)
    }
}

/// Consecutive items of one list that were omitted.
pub(super) struct Omitted {
    noun: &'static str,
    count: usize,
    span: Range<usize>,
}

impl Omitted {
    pub(super) fn of(noun: &'static str) -> Omitted {
        Omitted { noun, count: 0, span: 0..0 }
    }

    pub(super) fn add(&mut self, span: Range<usize>) {
        self.span = if self.count == 0 { span } else { self.span.start..span.end };
        self.count += 1;
    }

    /// Returns the bytes and a description of the items since the last call, if there are any.
    pub(super) fn take(&mut self) -> Option<(Range<usize>, String)> {
        let count = std::mem::take(&mut self.count);
        (count > 0).then(|| (self.span.clone(), format!("{} not shown", counted(count, self.noun))))
    }
}
