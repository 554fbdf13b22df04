//! The calm runs, which show what a program reads and writes, and what it usually puts out.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use contract::Dialect;
use messages::owned::*;
use show::text::counted;

use super::cluster::is_internal;
use super::instance::in_words;
use super::ledger::{Ledger, RECORDS, Usual};
use super::trial::{Flow, Source, Trial, Tries, Venue};
use base::parallel::in_parts;

/// How long a consumer may take from its first partition to its last.
const GATHERING: Duration = Duration::from_secs(3);
/// A program that shows no sign of reading a topic for so long gets lines on its standard input.
const NO_READER: Duration = Duration::from_secs(4);
const OF_READERS: [&str; 5] = [
    FetchRequest::API,
    ListOffsetsRequest::API,
    OffsetFetchRequest::API,
    JoinGroupRequest::API,
    ConsumerGroupHeartbeatRequest::API,
];

/// Why the suite cannot judge a program, and what the user can give it.
#[derive(Debug)]
pub(crate) struct NoVerdict {
    pub why: String,
    /// The end of the program's output, if that may tell more.
    pub log: String,
}

impl From<anyhow::Error> for NoVerdict {
    fn from(error: anyhow::Error) -> NoVerdict {
        NoVerdict { why: format!("{error:#}"), log: String::new() }
    }
}

impl Trial<'_> {
    fn no_verdict(&self, why: String) -> NoVerdict {
        NoVerdict { why, log: self.log() }
    }

    /// The topics that it reads. The first is the one to feed.
    fn read_topics(&self) -> Vec<String> {
        let (provided, traffic) = (self.cluster().provided(), self.traffic());
        let read = BTreeSet::from_iter(traffic.positions.keys().map(|(topic, _)| topic.clone()));
        let mut read = Vec::from_iter(
            read.into_iter().filter(|topic| Some(topic) == self.program.topic.as_ref() || !is_internal(topic)),
        );
        read.sort_by_key(|topic| (Some(topic) != self.program.topic.as_ref(), !provided.contains(topic)));
        read
    }

    /// The topic to feed, once it reads that, and whether it reads all of it.
    fn read_source(&self) -> Option<(Source, bool)> {
        let name =
            self.read_topics().into_iter().find(|topic| self.program.topic.as_ref().is_none_or(|own| own == topic))?;
        let count = self.cluster().with_model(|model| model.logs(&name).len());
        let traffic = self.traffic();
        let partitions =
            Vec::from_iter((0..).take(count).filter(|index| traffic.positions.contains_key(&(name.clone(), *index))));
        let is_whole = partitions.len() == count;
        (!partitions.is_empty()).then_some((Source::Topic { name, partitions, count }, is_whole))
    }

    fn find_source(&mut self) -> Result<Source, NoVerdict> {
        let (started, mut is_connected) = (Instant::now(), false);
        let mut until = started + self.patience;
        while Instant::now() < until && self.last_ending().is_none() {
            let (has_requests, may_read) = {
                let traffic = self.traffic();
                (!traffic.used.is_empty(), OF_READERS.iter().any(|api| traffic.has_used(api)))
            };
            if has_requests && !std::mem::replace(&mut is_connected, true) {
                until = Instant::now() + self.program.patience;
            }
            if let Some(source) = self.source.clone().filter(|_| self.ledger.count() > 0) {
                return Ok(source);
            } else if self.source != Some(Source::File) && self.read_source().is_some() {
                self.source = None;
                self.wait(GATHERING, |trial| trial.read_source().is_some_and(|(_, is_whole)| is_whole))?;
                return Ok(self.read_source().expect("it has read").0);
            } else if self.program.reads_a_file() {
                self.source = Some(Source::File);
                self.fill()?;
            } else if !may_read && started.elapsed() > NO_READER {
                self.source = Some(Source::Stdin);
                self.fill()?;
            }
            self.tick()?;
        }
        Err(self.no_verdict(self.why_no_source(is_connected)))
    }

    fn why_no_source(&self, is_connected: bool) -> String {
        let ended = self.last_ending().map(|status| format!("it ended with {}, and ", in_words(status)));
        let written = !self.traffic().written.is_empty();
        let why = match &self.program.topic {
            _ if !is_connected => {
                let when =
                    if ended.is_some() { String::new() } else { format!(" within {} s", self.patience.as_secs()) };
                format!(
                    "it did not connect{when}. It may be using another cluster: let it read KAFKA_BOOTSTRAP_SERVERS, or put \
                     {{bootstrap}} into its command. If it is only slow, raise --patience"
                )
            }
            Some(topic) => format!("it did not read {topic}"),
            None if written => {
                "it writes records, but none that the suite has fed it. A program that only writes has to take \
                                lines from its standard input, or from the file {input}"
                    .to_owned()
            }
            None => {
                "it read no topic. If it subscribes by a pattern, name a topic that matches with --topic".to_owned()
            }
        };
        ended.unwrap_or_default() + &why
    }

    fn why_unpaired(&self) -> String {
        let form = "give the form of its input with --record or --samples";
        match (self.last_ending().map(in_words), &self.unlisted) {
            (Some(status), _) => format!("it ended with {status} when it got records: {form}"),
            (_, Some(error)) => format!("{error:#}"),
            _ if self.program.outputs.is_some() => {
                format!("no output has the id of an input: {form}, and let --outputs print the ids")
            }
            _ if self.traffic().written.is_empty() => format!(
                "it wrote to no topic. Give --outputs with a command that lists what it has written, such as 'cat {{log}}' for \
                 what it prints. If it should have written a topic, {form}"
            ),
            _ => "no output has the id of an input: with --record, put {id} into a field that the program passes on"
                .to_owned(),
        }
    }
}

/// Runs the program for the first time.
pub(super) fn flow(tries: &Tries) -> Result<Flow, NoVerdict> {
    let started = Instant::now();
    let mut trial = Trial::start(tries, Venue::Own { dialect: &Dialect::default(), shares_state: false }, None, false)?;
    let source = trial.find_source()?;
    let startup = started.elapsed();
    if trial.source.replace(source.clone()).is_none() {
        trial.ledger = Ledger::default();
        trial.feed(RECORDS)?;
        trial.await_progress(|trial| trial.ledger.count() > 0 || trial.last_ending().is_some())?;
        if trial.ledger.count() == 0 {
            return Err(trial.no_verdict(trial.why_unpaired()));
        }
    }
    trial.run_calmly()?;
    let (mut provided, mut unfed) = (trial.cluster().provided(), trial.read_topics());
    provided.extend(tries.program.topic.clone());
    let traffic = trial.traffic();
    unfed.retain(|topic| {
        !traffic.written.contains(topic) && !matches!(&source, Source::Topic { name, .. } if name == topic)
    });
    Ok(Flow {
        source,
        unfed,
        groups: traffic.groups.clone(),
        written: traffic.written.iter().filter(|topic| !is_internal(topic)).cloned().collect(),
        provided,
        used: traffic.used.clone(),
        refusals: traffic.refusals.keys().copied().collect(),
        startup,
    })
}

/// Compares two calm runs. Also returns whether the trials have to run one at a time.
pub(super) fn usual(tries: &Tries, flow: &Flow, jobs: usize, tell: &dyn Fn(&str)) -> Result<(Usual, bool), NoVerdict> {
    let calm = |shares_state| -> anyhow::Result<Trial> {
        let mut trial =
            Trial::start(tries, Venue::Own { dialect: &Dialect::default(), shares_state }, Some(flow), false)?;
        trial.run_calmly().map(|()| trial)
    };
    let is_by_choice = jobs == 1 || tries.program.has_one_store();
    if !is_by_choice {
        let runs =
            in_parts(2, |_| calm(false).map(|mut trial| (std::mem::take(&mut trial.ledger), trial.has_ever_ended)));
        let (ledgers, ends): (Vec<_>, Vec<_>) = runs.into_iter().collect::<anyhow::Result<_>>()?;
        // An instance that finds its port taken may get it at a later start.
        let usual = Usual::of([&ledgers[0], &ledgers[1]]).ok().filter(|_| !ends.contains(&true));
        if let Some(usual) = usual.filter(|usual| usual.inputs() > 0) {
            return Ok((usual, false));
        }
    }
    let (one, other) = (calm(true)?, calm(true)?);
    let own_state = "If it keeps a state, put that into {dir}, which is empty in each run";
    match Usual::of([&one.ledger, &other.ledger]) {
        Ok(usual) if usual.inputs() > 0 => {
            if !is_by_choice {
                tell(
                    "Two instances disturb each other, so one runs at a time. {port} and {dir} can give each its own.",
                );
            }
            Ok((usual, true))
        }
        Ok(_) => Err(other.no_verdict(format!("only its first run had outputs. {own_state}"))),
        Err(disputed) => Err(anyhow::anyhow!(
            "two calm runs disagree about {} of {RECORDS}, so a missing one would prove nothing. If it samples or \
             aggregates, give a --record that always comes out. {own_state}",
            counted(disputed, "record")
        )
        .into()),
    }
}
