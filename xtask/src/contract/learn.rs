//! `contract learn`: reads the exchanges of recordings.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use base::{output, writer};
use brokers::traffic::Record;
use contract::Learner;
use kafka_conform::cmd::{CommandResult, Exit, Failure};
use kafka_conform::record::{self, Line};

const FILE: &str = "vectors/contract/answers.txt";

const HEAD: &str = "\
# The classes of values that Apache Kafka gives in each place of a response. tools/answers writes this file.
# docs/maintainers/contract.md explains it. The recordings:
";

pub(super) fn run(folders: &[PathBuf]) -> CommandResult {
    let (mut learner, mut names) = (Learner::default(), BTreeSet::new());
    for folder in folders {
        for entry in folder.read_dir().with_context(|| folder.display().to_string())? {
            let file = entry.with_context(|| folder.display().to_string())?.path();
            hear(&mut learner, &file).with_context(|| file.display().to_string())?;
        }
        names.extend(folder.file_name().map(|name| name.to_string_lossy().into_owned()));
    }
    let rows = learner.text();
    if rows.is_empty() {
        return Err(Failure::nothing_selected("these recordings have no response of a broker"));
    }
    let names = String::from_iter(names.iter().map(|name| format!("#   {name}\n")));
    writer::edit(Path::new(FILE), &format!("{HEAD}{names}{rows}")).context(FILE)?;
    output::print(&format!("{FILE} has {} rows\n", rows.lines().filter(|line| !line.is_empty()).count()))?;
    Ok(Exit::Expected)
}

fn hear(learner: &mut Learner, file: &Path) -> anyhow::Result<()> {
    for line in record::lines(file)? {
        match serde_json::from_str(&line?)? {
            Line::Run { peer, .. } => anyhow::ensure!(peer.starts_with("apache-kafka"), "{peer} is not Apache Kafka"),
            // No client sends invalid input, so its answers are not compared.
            Line::Case(done) if done.record["outcome"]["input"].is_null() && done.record["traffic"].is_object() => {
                let traffic = serde_json::from_value::<Record>(done.record)?.own_traffic().unwrap_or_default();
                traffic.exchanges.iter().for_each(|exchange| learner.hear(&exchange.request, &exchange.response));
            }
            _ => {}
        }
    }
    Ok(())
}
