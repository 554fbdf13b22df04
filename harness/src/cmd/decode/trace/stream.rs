//! Cuts a sequence of buffers into frames. A frame may span several buffers, and a buffer may hold several frames.

use std::ops::Range;

use codec::FRAME_SIZE_LIMIT;

use super::{Buffer, Piece};
use crate::cmd::decode::reading::is_frame;

/// The buffers, each with its position among all bytes. Missing bytes have positions too.
struct Stream {
    buffers: Vec<(usize, Buffer)>,
    end: usize,
    /// Whether the buffers are known to follow each other on a connection. Otherwise each may be a message of its own.
    is_continuous: bool,
}

pub(super) fn pieces(buffers: Vec<Buffer>, is_continuous: bool) -> Vec<Piece> {
    let mut stream = Stream { buffers: Vec::new(), end: 0, is_continuous };
    for buffer in buffers.into_iter().filter(|buffer| !buffer.bytes.is_empty()) {
        let start = stream.end;
        stream.end += buffer.bytes.len() + buffer.missing;
        stream.buffers.push((start, buffer));
    }
    let (mut pieces, mut at) = (Vec::new(), 0);
    while at < stream.end {
        let end = stream.end_of_frame(at).unwrap_or_else(|| stream.end_of_damage(at));
        let (bytes, place) = (stream.bytes(at..end), stream.buffers[stream.index(at)].1.place);
        let is_text =
            stream.buffers[stream.index(at)..=stream.index(end - 1)].iter().all(|(_, buffer)| buffer.may_be_text);
        if !bytes.is_empty() && (!is_text || is_frame(&bytes)) {
            pieces.push(Piece { place, is_shortened: bytes.len() < end - at, ..Piece::of(bytes) });
        }
        at = end;
    }
    pieces
}

impl Stream {
    /// The buffer that has this position.
    fn index(&self, at: usize) -> usize {
        self.buffers.partition_point(|(start, _)| *start <= at) - 1
    }

    fn is_boundary(&self, at: usize) -> bool {
        at == self.end || self.buffers[self.index(at)].0 == at
    }

    /// Returns the bytes of a range, up to the first one that is missing.
    fn bytes(&self, range: Range<usize>) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (start, buffer) in &self.buffers[self.index(range.start)..] {
            let wanted = range.len() - bytes.len();
            let known = buffer.bytes.get(range.start.saturating_sub(*start)..).unwrap_or_default();
            bytes.extend(known.iter().take(wanted));
            if known.len() >= wanted || buffer.missing > 0 {
                break;
            }
        }
        bytes
    }

    /// Where a frame would end according to the size at this position, which may be beyond the last buffer.
    fn claimed_end(&self, at: usize) -> Option<usize> {
        let size = u32::from_be_bytes(self.bytes(at..at + 4).try_into().ok()?);
        (4..=FRAME_SIZE_LIMIT).contains(&size).then_some(at + 4 + size as usize)
    }

    /// Believes a size if a buffer ends with the frame, or if another frame can follow it.
    fn end_of_frame(&self, at: usize) -> Option<usize> {
        let end = self.claimed_end(at).filter(|end| *end <= self.end)?;
        if self.is_boundary(end) {
            return Some(end);
        }
        let goes_on = match self.claimed_end(end) {
            Some(next) => next <= self.end || self.is_continuous,
            None => self.is_continuous && self.bytes(end..end + 4).len() < 4,
        };
        goes_on.then_some(end)
    }

    /// Finds the end of bytes whose size is wrong or absent. They end with a buffer.
    fn end_of_damage(&self, at: usize) -> usize {
        let has_size = self.claimed_end(at).is_some();
        let is_end = |start: &usize| match self.is_continuous && has_size {
            true => self.claimed_end(*start).is_some_and(|end| end <= self.end && self.is_boundary(end)),
            // A size alone belongs to the next buffer.
            false => !has_size || *start > at + 4,
        };
        self.buffers[self.index(at) + 1..].iter().map(|(start, _)| *start).find(is_end).unwrap_or(self.end)
    }
}
