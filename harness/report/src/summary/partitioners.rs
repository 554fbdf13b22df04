//! The table of default partitioners. It is a profile of the clients, and fails none.

use std::fmt::Write as _;

use super::{PeerSummary, Summary};
use crate::words::markdown_text as text;
use base::rows::Verdict;

pub const TITLE: &str = "Which partition gets a key";

pub const INTRODUCTION: &str = "Producers that disagree put one key into different partitions, so its records lose their \
                                order. Each client has its default settings.";

pub const HEADINGS: [&str; 3] = ["Client", "Default partitioner", "Agrees with the Java client"];

/// Returns a line for each client whose partitioner was seen.
pub fn lines(summary: &Summary) -> Vec<[String; 3]> {
    let line = |row: &PeerSummary| {
        let outcome =
            row.outcomes().find(|one| one.is_of_case("session-partitioner") && one.verdict == Verdict::Pass)?;
        let got = outcome.got.as_ref()?;
        let agrees = if got["agrees_with_java"].as_bool()? { "yes" } else { "no" };
        Some([&row.peer.peer, got["partitioner"].as_str()?, agrees].map(str::to_owned))
    };
    summary.rows().filter_map(line).collect()
}

/// Returns the section of `matrix.md`, or nothing if there is no line.
pub fn markdown(summary: &Summary) -> String {
    let lines = lines(summary);
    if lines.is_empty() {
        return String::new();
    }
    let mut page = format!("\n## {TITLE}\n\n{INTRODUCTION}\n\n<!-- partitioners -->\n");
    let _ = writeln!(page, "| {} |\n|{}", HEADINGS.join(" | "), " --- |".repeat(HEADINGS.len()));
    for line in lines {
        let _ = writeln!(page, "| {} |", line.map(|cell| text(&cell)).join(" | "));
    }
    page + "<!-- /partitioners -->\n"
}
