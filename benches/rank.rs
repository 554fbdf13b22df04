//! Ranks the times of the benches, and fails if a ratio is over its bar. The script `rank` runs this program.

use kafka_conform_benches::describe_configs::{LARGE, bytes, response};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, ExitCode};

/// The baseline of a ratio.
#[derive(Clone, Copy)]
enum Beside {
    /// The fastest of the peers in Rust.
    BestPeer,
    /// This function of the same group.
    One(&'static str),
}

/// A limit on a ratio: group prefix, function (`""` for any), maximum ratio, baseline.
type Bar = (&'static str, &'static str, f64, Beside);

const YARDSTICK: &str = "yardstick";

/// The peers in other languages.
const REMOTE: [&str; 2] = ["franz-go", "kafka-clients"];

/// A row must meet every bar that matches it.
const BARS: [Bar; 12] = [
    ("describe-configs/decode/", "", 0.4, Beside::BestPeer),
    ("describe-configs/decode/", "", 1.2, Beside::One(YARDSTICK)),
    ("describe-configs/decode-message/", "", 0.7, Beside::BestPeer),
    ("describe-configs/validate/", "", 1.0, Beside::One(YARDSTICK)),
    ("describe-configs/encode/", "ours-from-tree", 1.0, Beside::BestPeer),
    ("describe-configs/encode/", "ours-from-message", 1.0, Beside::BestPeer),
    ("uvarint/", "", 1.0, Beside::BestPeer),
    ("compact-string/", "", 0.8, Beside::BestPeer),
    ("compact-string/decode/8-40-ascii", "ours", 0.2, Beside::One("kafka-protocol")),
    ("record-batch/", "ours", 0.5, Beside::BestPeer),
    ("record-batch/", "ours", 1.0, Beside::One(REMOTE[0])),
    ("record-batch/", "ours", 1.0, Beside::One(REMOTE[1])),
];

fn main() -> ExitCode {
    let Some(folder) = std::env::args().nth(1) else {
        eprintln!("usage: rank FOLDER, which has a file NAME.times for each run");
        return ExitCode::from(2);
    };
    let runs = match runs(Path::new(&folder)) {
        Ok(runs) if !runs.is_empty() => runs,
        Ok(_) => {
            eprintln!("{folder}: nothing was measured");
            return ExitCode::from(2);
        }
        Err(error) => {
            eprintln!("{folder}: {error}");
            return ExitCode::from(2);
        }
    };
    let (lines, missed) = rank(&runs);
    lines.iter().for_each(|line| println!("{line}"));
    println!("\n{} rows, {missed} over their bar", lines.len() - 1);
    match other_languages(&runs[0], Path::new(&folder)) {
        Ok(lines) => lines.iter().for_each(|line| println!("{line}")),
        Err(error) => {
            eprintln!("other-languages: {error}");
            return ExitCode::from(2);
        }
    }
    if missed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Nanoseconds of each function of each group.
type Groups = BTreeMap<String, BTreeMap<String, f64>>;

/// Reads the times of each run.
fn runs(folder: &Path) -> Result<Vec<Groups>, Box<dyn std::error::Error>> {
    let mut runs = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_none_or(|extension| extension != "times") {
            continue;
        }
        let mut groups = Groups::new();
        for said in std::fs::read_to_string(&path)?.lines() {
            let [group, function, time, "ns"] = said.split(' ').collect::<Vec<_>>()[..] else {
                return Err(format!("{}: {said:?} is not what a bench writes", path.display()).into());
            };
            groups.entry(group.to_owned()).or_default().insert(function.to_owned(), time.parse()?);
        }
        runs.push(groups);
    }
    Ok(runs)
}

/// Returns one line for each of our functions and its bar, and the number of missed bars.
fn rank(runs: &[Groups]) -> (Vec<String>, usize) {
    let mut lines = vec![line("row", "ours", "beside", "ratio", "bar")];
    let mut missed = 0;
    for (group, functions) in &runs[0] {
        for (function, &ours) in functions.iter().filter(|(function, _)| function.starts_with("ours")) {
            let row = if function == "ours" { group.clone() } else { format!("{group} {function}") };
            let bars = BARS
                .iter()
                .filter(|(start, name, ..)| group.starts_with(start) && (name.is_empty() || name == function));
            let mut bars: Vec<(Option<f64>, Beside)> = bars.map(|&(.., bar, beside)| (Some(bar), beside)).collect();
            if bars.is_empty() {
                bars = vec![(None, Beside::BestPeer)];
            }
            for (bar, beside) in bars {
                let Some((ours, name, theirs)) = median(runs, group, function, beside) else {
                    lines.push(line(&row, &time(ours), "no peer has it", "", ""));
                    continue;
                };
                // Compare the ratio as it is printed. A third decimal is noise.
                let ratio = (ours / theirs * 100.0).round() / 100.0;
                let over = bar.is_some_and(|bar| ratio > bar);
                missed += usize::from(over);
                let bar = bar.map_or(String::new(), |bar| format!("{bar:.2}{}", if over { " OVER" } else { "" }));
                lines.push(line(&row, &time(ours), &format!("{} {name}", time(theirs)), &format!("{ratio:.2}"), &bar));
            }
        }
    }
    (lines, missed)
}

/// Returns our time, the baseline and its time, from the run with the median ratio. Of two, it takes the worse.
fn median<'r>(runs: &'r [Groups], group: &str, function: &str, beside: Beside) -> Option<(f64, &'r str, f64)> {
    let of_run = |groups: &'r Groups| {
        let functions = groups.get(group)?;
        let (name, theirs) = beside_in(functions, beside)?;
        Some((*functions.get(function)?, name, theirs))
    };
    let mut rows: Vec<_> = runs.iter().filter_map(of_run).collect();
    rows.sort_by(|one, other| (one.0 / one.2).total_cmp(&(other.0 / other.2)));
    rows.get(rows.len() / 2).copied()
}

/// The groups whose large message is also measured in other languages, each with the operation's name there. Those
/// codecs return values, as `decode-message` does.
const ALSO_ELSEWHERE: [(&str, &str); 4] =
    [("decode", "decode"), ("decode-message", "decode"), ("decode-typed", "decode"), ("encode", "encode")];

/// Returns informational lines that compare the measured groups with codecs in other languages. The script
/// `other-languages` in the working directory runs those codecs on the same bytes.
fn other_languages(groups: &Groups, folder: &Path) -> Result<Vec<String>, Box<dyn std::error::Error>> {
    let measured = ALSO_ELSEWHERE.iter().filter_map(|(ours, theirs)| {
        let group = format!("describe-configs/{ours}/{}", LARGE.name);
        groups.get(&group).map(|functions| (group, functions, *theirs))
    });
    let measured: Vec<_> = measured.collect();
    if measured.is_empty() {
        return Ok(Vec::new());
    }
    let message = folder.join("message.bin");
    std::fs::write(&message, bytes(&response(LARGE), LARGE.version))?;
    let output = Command::new("./other-languages").arg(message).output()?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into());
    }
    let mut lines = vec![String::new(), line("row", "ours", "beside, in other languages", "ratio", "")];
    for said in String::from_utf8(output.stdout)?.lines() {
        if said.starts_with("not-run:") {
            lines.push(said.to_owned());
            continue;
        }
        let [peer, operation, _, theirs, ..] = said.split(' ').collect::<Vec<_>>()[..] else {
            return Err(format!("it said {said:?}").into());
        };
        let theirs: f64 = theirs.parse()?;
        for (group, functions, _) in measured.iter().filter(|(.., name)| *name == operation) {
            for (function, &ours) in functions.iter().filter(|(function, _)| function.starts_with("ours")) {
                let row = if function == "ours" { group.clone() } else { format!("{group} {function}") };
                let ratio = format!("{:.2}", ours / theirs);
                lines.push(line(&row, &time(ours), &format!("{} {peer}", time(theirs)), &ratio, ""));
            }
        }
    }
    Ok(lines)
}

fn beside_in(functions: &BTreeMap<String, f64>, beside: Beside) -> Option<(&str, f64)> {
    let mut peers =
        functions.iter().map(|(name, &time)| (name.as_str(), time)).filter(|(name, _)| !name.starts_with("ours"));
    match beside {
        Beside::One(wanted) => peers.find(|(name, _)| *name == wanted),
        Beside::BestPeer => peers
            .filter(|(name, _)| *name != YARDSTICK && !REMOTE.contains(name))
            .min_by(|one, other| one.1.total_cmp(&other.1)),
    }
}

fn line(row: &str, ours: &str, beside: &str, ratio: &str, bar: &str) -> String {
    format!("{row:64} {ours:>9}  {beside:26} {ratio:>5}  {bar}").trim_end().to_owned()
}

fn time(nanoseconds: f64) -> String {
    match nanoseconds {
        ..1e3 => format!("{nanoseconds:.0} ns"),
        ..1e6 => format!("{:.2} us", nanoseconds / 1e3),
        _ => format!("{:.2} ms", nanoseconds / 1e6),
    }
}
