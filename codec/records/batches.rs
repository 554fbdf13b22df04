//! Splits the content of a `records` field into batches.

use super::{BEFORE, Batch, Budget, ReadError, Record};

/// An iterator over verified batches with magic 2. It ends after the first error.
///
/// It also ends at a truncated last batch, because a broker may truncate data that does not fit. A legacy message is an
/// error: [`OwnedBatch::read_all`](super::OwnedBatch::read_all) reads those too.
pub struct Batches<'b, 'l> {
    rest: &'b [u8],
    left: &'l mut Budget,
    number: usize,
    has_failed: bool,
}

impl<'b, 'l> Batches<'b, 'l> {
    /// Reads from the start of `bytes`. Only decompression uses the budget.
    pub fn new(bytes: &'b [u8], left: &'l mut Budget) -> Batches<'b, 'l> {
        Batches { rest: bytes, left, number: 0, has_failed: false }
    }

    /// The unread bytes. At the end, these start with the truncated or malformed batch, if there is one.
    pub fn rest(&self) -> &'b [u8] {
        self.rest
    }

    /// Passes each record of each batch to `visit`, in one pass as [`Batch::read_each`] does.
    #[inline]
    pub fn each_record(&mut self, mut visit: impl FnMut(&Batch<'_>, Record<'_>)) -> Result<(), ReadError> {
        while let Some(batch) = self.next_by(|bytes, left| Batch::read_each(bytes, left, &mut visit)) {
            batch?;
        }
        Ok(())
    }

    #[inline]
    fn next_by(
        &mut self,
        read: impl FnOnce(&'b [u8], &mut Budget) -> Result<Batch<'b>, ReadError>,
    ) -> Option<Result<Batch<'b>, ReadError>> {
        let header = self.rest.first_chunk::<BEFORE>().filter(|_| !self.has_failed)?;
        let (length, number) = (i32::from_be_bytes(*header.last_chunk()?), self.number);
        let Ok(whole) = usize::try_from(length) else {
            self.has_failed = true;
            return Some(Err(format!("batch {number} has length {length}").into()));
        };
        let (one, rest) = self.rest.split_at_checked(whole + BEFORE)?;
        let batch = read(one, self.left).map_err(|error| error.map(|what| format!("batch {number}: {what}")));
        match batch {
            Ok(_) => (self.rest, self.number) = (rest, number + 1),
            Err(_) => self.has_failed = true,
        }
        Some(batch)
    }
}

impl<'b> Iterator for Batches<'b, '_> {
    type Item = Result<Batch<'b>, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_by(Batch::read)
    }
}
