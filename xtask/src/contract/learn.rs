//! `contract learn`: reads the exchanges of recordings.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use base::case::ledger;
use base::rows::CheckId;
use base::{output, writer};
use brokers::traffic::Record;
use brokers::transcript::{Received, Transcript};
use contract::{Codes, Learner};
use kafka_conform::cmd::{CommandResult, Exit, Failure};
use kafka_conform::record::{self, Line};

const ANSWERS: &str = "vectors/contract/answers.txt";
const CODES: &str = "vectors/contract/codes.txt";

const OF_ANSWERS: &str = "\
# The classes of values that Apache Kafka gives in each place of a response. tools/answers writes this file.
# A row without `error=` holds beside no error, and one with `error=*` beside each error without a row of its own.
# An error or a range of versions gets its own row from 20 values on. docs/maintainers/contract.md has more. The recordings:
";
const OF_CODES: &str = "\
# Each broker case that Apache Kafka has run to its end, and the codes of each step that has had an error, as STEP:CODES.
# tools/answers writes this file from the recordings that answers.txt names.

";

/// What the recordings have shown so far.
#[derive(Default)]
struct Learned {
    fields: Learner,
    /// By the name under which the judge looks for them.
    codes: BTreeMap<String, Codes>,
}

pub(super) fn run(folders: &[PathBuf]) -> CommandResult {
    let (mut learned, mut names) = (Learned::default(), BTreeSet::new());
    for folder in folders {
        for entry in folder.read_dir().with_context(|| folder.display().to_string())? {
            let file = entry.with_context(|| folder.display().to_string())?.path();
            hear(&mut learned, &file).with_context(|| file.display().to_string())?;
        }
        names.extend(folder.file_name().map(|name| name.to_string_lossy().into_owned()));
    }
    let rows = learned.fields.text();
    if rows.is_empty() {
        return Err(Failure::nothing_selected("these recordings have no response of a broker"));
    }
    let names = String::from_iter(names.iter().map(|name| format!("#   {name}\n")));
    writer::edit(Path::new(ANSWERS), &format!("{OF_ANSWERS}{names}{rows}")).context(ANSWERS)?;
    let codes = String::from_iter(learned.codes.iter().map(|(case, codes)| format!("{case}{codes}\n")));
    writer::edit(Path::new(CODES), &format!("{OF_CODES}{codes}")).context(CODES)?;
    let count = rows.lines().filter(|line| !line.is_empty()).count();
    output::print(&format!("{ANSWERS} has {count} rows, and {CODES} has {}\n", learned.codes.len()))?;
    Ok(Exit::Expected)
}

fn hear(learned: &mut Learned, file: &Path) -> anyhow::Result<()> {
    for line in record::lines(file)? {
        match serde_json::from_str(&line?)? {
            Line::Run { peer, .. } => anyhow::ensure!(peer.starts_with("apache-kafka"), "{peer} is not Apache Kafka"),
            Line::Case(done) if done.record["traffic"].is_object() => {
                let outcome = done.record["outcome"].clone();
                let record: Record = serde_json::from_value(done.record)?;
                // No client sends invalid input, so its answers are not compared.
                if outcome["input"].is_null() {
                    let traffic = record.own_traffic().unwrap_or_default();
                    traffic.exchanges.iter().for_each(|one| learned.fields.hear(&one.request, &one.response));
                }
                let has_ended = ["pass", "variant"].iter().any(|verdict| outcome["verdict"] == *verdict);
                // The steps of a case that has changed since may have other numbers.
                let is_current = ledger::is_unchanged(&done.case, &done.sends);
                if let Some(case) = name_of(&done.case).filter(|_| has_ended && is_current) {
                    hear_codes(learned.codes.entry(case).or_default(), &record.transcript);
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// The name of the plain case of a check, such as `fetch/past-the-end`. `None` if it is retired.
fn name_of(check: &str) -> Option<String> {
    let id = CheckId::parse(check)?;
    let entry = ledger::entry(&id.key()).filter(ledger::Entry::is_live)?;
    Some(format!("{}/{}", id.subject, entry.origin.listed_name(id.name)?))
}

fn hear_codes(codes: &mut Codes, transcript: &Transcript) {
    for (index, step) in transcript.steps.iter().enumerate() {
        if let Received::Frame(response) = &step.received {
            codes.hear(index, &step.sent, response);
        }
    }
}
