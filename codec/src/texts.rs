//! Validates the strings of a message many at a time.

/// Returns ranges of an input as `&str`.
///
/// Strings are short, and the lengths and small numbers between them are mostly ASCII. So this validates a long stretch
/// of the input in one vectorised pass. A range within that stretch is UTF-8 if it cuts no character.
#[derive(Clone, Copy, Debug)]
pub struct Texts<'a> {
    input: &'a [u8],
    /// The offset of `stretch` in the input.
    start: usize,
    stretch: &'a str,
}

impl<'a> Texts<'a> {
    /// Starts with nothing validated.
    #[inline(always)]
    pub fn new(input: &'a [u8]) -> Texts<'a> {
        Texts { input, start: 0, stretch: "" }
    }

    /// Returns the bytes at `from..end`, or `None` if they are out of bounds or not UTF-8. Ascending ranges are fastest.
    #[inline(always)]
    pub fn get(&mut self, from: usize, end: usize) -> Option<&'a str> {
        if let Some(text) = self.known(from, end) {
            return Some(text);
        }
        std::hint::cold_path();
        (self.start, self.stretch) = (from, stretch(self.input, from, end)?);
        self.known(from, end)
    }

    /// Like `get`, but returns only what is already validated.
    #[inline(always)]
    pub(crate) fn known(&self, from: usize, end: usize) -> Option<&'a str> {
        self.stretch.get(from.wrapping_sub(self.start)..end.wrapping_sub(self.start))
    }
}

/// Returns the UTF-8 that starts at `from`. If it is valid that far, it reaches at least to `end`.
#[inline(never)]
fn stretch(input: &[u8], from: usize, end: usize) -> Option<&str> {
    // Limit the scan, because the message may be a small prefix of a large input.
    const AHEAD: usize = 2_048;
    let mut upto = from.saturating_add(AHEAD).max(end).min(input.len());
    // Stopping inside a character would cost the second pass below.
    for _ in 0..3 {
        upto += usize::from(matches!(input.get(upto), Some(0x80..0xc0)));
    }
    let ahead = input.get(from..upto)?;
    match simdutf8::compat::from_utf8(ahead) {
        Ok(text) => Some(text),
        Err(error) => simdutf8::basic::from_utf8(ahead.get(..error.valid_up_to())?).ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_text_if_the_standard_library_says_so() {
        let pieces: [&[u8]; 6] =
            ["aß数😀".as_bytes(), b"\x80", &[b'x'; 70], b"\xed\xa0\x80", "ñ".as_bytes(), b"\xe1\x80"];
        let short = pieces.concat();
        // The long input has characters across the end of every stretch.
        let long = ["😀".repeat(1_200).as_bytes(), &short].concat();
        let (mut valid, mut invalid) = (0, 0);
        for (input, lengths) in [(&short, (0..=short.len()).collect()), (&long, vec![0, 1, 4, 8, 2_047, 2_052])] {
            let mut texts = Texts::new(input);
            let starts = 0..input.len() + 2;
            for from in starts.clone().chain(starts.rev()) {
                for end in lengths.iter().map(|length| from + length) {
                    let due = input.get(from..end).and_then(|bytes| std::str::from_utf8(bytes).ok());
                    assert_eq!(texts.get(from, end), due, "{from}..{end}");
                    *if due.is_some() { &mut valid } else { &mut invalid } += 1;
                }
            }
        }
        assert!(valid > 10_000 && invalid > 10_000, "{valid} {invalid}");
    }
}
