//! Finds the hex in lines that have words beside it. A word may be hex by chance, so there are several ways to do that.

/// Which words of a line are its bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Column {
    /// Those before the remark.
    First,
    /// Those after the label.
    Last,
}

/// Each word of a line, as bytes if it is hex. An empty word stands for a wide gap, which sets the bytes apart from the words.
fn words(line: &str) -> Vec<Option<Vec<u8>>> {
    let line = line.replace(['\t', '|'], "  ");
    let words = line.trim().split([' ', ':', '=']).map(|word| word.trim_end_matches(',').trim_start_matches("0x"));
    words.map(|word| codec::parse_hex(word).ok()).collect()
}

pub(super) fn bytes(line: &str, column: Column) -> Vec<u8> {
    let mut words = words(line);
    let turn = |words: &mut Vec<_>| {
        if column == Column::Last {
            words.reverse()
        }
    };
    turn(&mut words);
    if let Some(end) = words.iter().position(Option::is_none) {
        words.truncate(words[..end].iter().rposition(|word| word.as_ref().is_some_and(Vec::is_empty)).unwrap_or(end));
    }
    turn(&mut words);
    words.into_iter().flatten().flatten().collect()
}

/// Returns each run of words that are hex.
pub(super) fn runs(line: &str) -> Vec<Vec<u8>> {
    let words = words(line);
    let runs = words.split(Option::is_none).map(|run| Vec::from_iter(run.iter().flatten().flatten().copied()));
    runs.filter(|run| !run.is_empty()).collect()
}
