//! Runs a real application against a broker. It copies numbers from one topic to another, and is killed once on the way.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use show::text::counted;

use crate::app::instance::Instance;
use crate::app::topics::Topics;
use base::driver::{Driver, Error, Partition};
use base::interrupt::{interrupted, pause};
use base::peer::Launch;
use base::timeouts::STANDSTILL;

/// The id of the only scenario of an application.
pub(crate) const SCENARIO: &str = "survive-a-kill";
pub(crate) const REQUIRES: &str = "The application copies all records, although it is killed once.";

/// The input has the numbers below this.
const NUMBERS: usize = 1_000;
/// The application is killed when it has copied this many, and the suite holds back all after twice as many until then.
const KILLED_AT: usize = 300;
/// How many numbers the suite writes at a time.
const BATCH: usize = 20;
const PARTITIONS: i32 = 2;
/// The time between two rounds of writing and reading.
const ROUND: Duration = Duration::from_millis(100);

/// Why an application did not end with the right result.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Trouble {
    /// With the last line of its output that starts with a word, so not a line of a stack trace.
    #[error("{0}")]
    Exited(String),
    #[error("its output stood still for {} s, with {}", STANDSTILL.as_secs(), counted(*.0, "record"))]
    Stalled(usize),
    #[error("{0}")]
    Wrong(String),
    /// The suite could not do its part.
    #[error(transparent)]
    Blocked(#[from] anyhow::Error),
}

impl From<Error> for Trouble {
    fn from(error: Error) -> Trouble {
        Trouble::Blocked(anyhow::anyhow!("the suite's own client failed: {error}"))
    }
}

/// One application on one broker.
pub(crate) struct Trial<'t> {
    pub launch: Launch,
    /// Whether it may copy a record more than once.
    pub may_repeat: bool,
    /// Where it connects.
    pub bootstrap: String,
    /// The start of the names of its topics, groups and transactional ids.
    pub name: &'t str,
    /// An empty folder, which outlasts the kill.
    pub folder: &'t Path,
}

impl Trial<'_> {
    pub fn run(&self, driver: Driver) -> Result<(), Trouble> {
        let mut numbers = Numbers::create(driver, self.name, self.may_repeat)?;
        let mut command = Command::new(&self.launch.command[0]);
        command.args(&self.launch.command[1..]).args([&*self.bootstrap, self.name]);
        command.envs(&self.launch.env).current_dir(self.folder);
        let mut instance = Instance::start(command, self.folder.join("log"))?;
        // A new share group starts at the end of the log.
        numbers.until(&mut instance, |numbers| numbers.mark("ready", true))?;
        numbers.until(&mut instance, |numbers| Ok(numbers.feed(2 * KILLED_AT)?.output.numbers() >= KILLED_AT))?;
        instance.start_again()?;
        numbers.until(&mut instance, |numbers| Ok(numbers.feed(NUMBERS)?.written == NUMBERS))?;
        numbers.until(&mut instance, |numbers| numbers.mark("end", false))?;
        match numbers.until(&mut instance, |numbers| Ok(numbers.output.numbers() == NUMBERS)) {
            Err(Trouble::Stalled(_)) => Err(Trouble::Wrong(numbers.output.lack())),
            // A repeat may stand behind the last number.
            ended => ended.and_then(|()| numbers.read()),
        }
    }
}

/// The input and the output of an application.
struct Numbers {
    topics: Topics,
    inputs: Vec<Partition>,
    /// How many numbers the input has.
    written: usize,
    /// The markers in the input.
    marked: BTreeSet<String>,
    /// The only partition of the output.
    sink: Partition,
    output: Output,
}

impl Numbers {
    fn create(driver: Driver, name: &str, may_repeat: bool) -> Result<Numbers, Error> {
        let mut topics = Topics::new(driver);
        let inputs = topics.create(&format!("{name}-input"), PARTITIONS)?;
        let sink = topics.create(&format!("{name}-output"), 1)?.remove(0);
        Ok(Numbers { topics, inputs, written: 0, marked: BTreeSet::new(), sink, output: Output::new(may_repeat) })
    }

    /// Calls `round` and reads the output, until `round` returns true.
    fn until(
        &mut self,
        instance: &mut Instance,
        mut round: impl FnMut(&mut Numbers) -> Result<bool, Error>,
    ) -> Result<(), Trouble> {
        let mut moved = (self.output.numbers(), Instant::now());
        while !round(self)? {
            pause(ROUND);
            self.read()?;
            if interrupted() {
                return Err(anyhow::anyhow!("the run was interrupted").into());
            }
            if let Some(status) = instance.status() {
                let last =
                    instance.log().lines().rfind(|line| line.starts_with(char::is_alphanumeric)).map(str::to_owned);
                return Err(Trouble::Exited(last.unwrap_or_else(|| status.to_string())));
            }
            if moved.0 != self.output.numbers() {
                moved = (self.output.numbers(), Instant::now());
            } else if moved.1.elapsed() > STANDSTILL {
                return Err(Trouble::Stalled(moved.0));
            }
        }
        Ok(())
    }

    fn write(&mut self, partition: usize, values: impl Iterator<Item = String>) -> Result<(), Error> {
        self.topics.write(&self.inputs[partition], values.map(|value| (None, value.into_bytes()))).map(drop)
    }

    /// Writes the next numbers below `end`.
    fn feed(&mut self, end: usize) -> Result<&Numbers, Error> {
        let next = self.written..end.min(self.written + BATCH);
        if !next.is_empty() {
            self.write(next.start / BATCH % self.inputs.len(), next.clone().map(|number| number.to_string()))?;
            self.written = next.end;
        }
        Ok(self)
    }

    /// Writes a word to each partition, once or `again` and again. Returns whether the output has all of them.
    fn mark(&mut self, word: &str, again: bool) -> Result<bool, Error> {
        let markers = (0..self.inputs.len()).map(|partition| (partition, format!("{word}-{partition}")));
        let missing: Vec<_> = markers.filter(|(_, marker)| !self.output.words.contains(marker)).collect();
        for (partition, marker) in &missing {
            if self.marked.insert(marker.clone()) || again {
                self.write(*partition, std::iter::once(marker.clone()))?;
            }
        }
        Ok(missing.is_empty())
    }

    /// Reads the committed output that is new.
    fn read(&mut self) -> Result<(), Trouble> {
        let mut values = self.topics.read(&self.sink)?.into_iter().map(|record| record.value.unwrap_or_default());
        values.try_for_each(|value| self.output.add(&String::from_utf8_lossy(&value), self.written, &self.marked))
    }
}

/// What an application has written.
struct Output {
    may_repeat: bool,
    seen: BTreeSet<usize>,
    words: BTreeSet<String>,
}

impl Output {
    fn new(may_repeat: bool) -> Output {
        Output { may_repeat, seen: BTreeSet::new(), words: BTreeSet::new() }
    }

    fn numbers(&self) -> usize {
        self.seen.len()
    }

    /// Judges the next value. The input has the numbers below `written`, and the words `marked`.
    fn add(&mut self, value: &str, written: usize, marked: &BTreeSet<String>) -> Result<(), Trouble> {
        match value.parse() {
            _ if marked.contains(value) => drop(self.words.insert(value.to_owned())),
            Ok(number) if number < written => {
                if !self.seen.insert(number) && !self.may_repeat {
                    return Err(Trouble::Wrong(format!("the committed output has record {number} twice")));
                }
            }
            _ => return Err(Trouble::Wrong(format!("the committed output has {value:?}, which the input lacks"))),
        }
        Ok(())
    }

    fn lack(&self) -> String {
        let first = (0..NUMBERS).find(|number| !self.seen.contains(number)).unwrap_or_default();
        format!("the committed output lacks {}, such as record {first}", counted(NUMBERS - self.numbers(), "record"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judged(may_repeat: bool, values: &[&str]) -> Result<usize, String> {
        let (mut output, marked) = (Output::new(may_repeat), BTreeSet::from(["end-0".to_owned()]));
        values.iter().try_for_each(|value| output.add(value, 3, &marked)).map_err(|trouble| trouble.to_string())?;
        Ok(output.numbers())
    }

    #[test]
    fn the_output_may_have_only_what_the_input_has() {
        assert_eq!(judged(false, &["2", "end-0", "0", "end-0"]), Ok(2));
        assert_eq!(judged(true, &["1", "1"]), Ok(1));
        assert!(judged(false, &["1", "0", "1"]).unwrap_err().ends_with("record 1 twice"));
        for stray in ["3", "end-1", ""] {
            assert!(judged(true, &[stray]).unwrap_err().ends_with("which the input lacks"), "{stray}");
        }
    }
}
