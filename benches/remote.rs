//! Lets the batch codecs in other languages take their turns. Each is a process that answers a line with a line:
//!
//! | line | answer |
//! | --- | --- |
//! | `load HEX` | the sum of the batch's records, after checking that the codec writes the same bytes again |
//! | `read N`, `write N` | the nanoseconds of N calls |

use kafka_conform_benches::timing::Group;
use std::cell::{OnceCell, RefCell};
use std::io::{BufRead, BufReader, Write};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

/// The processes. They start at the first use, and end when their input closes.
#[derive(Default)]
pub struct Remotes(OnceCell<Vec<Remote>>);

struct Remote {
    name: &'static str,
    pipes: RefCell<(ChildStdin, BufReader<ChildStdout>)>,
}

impl Remotes {
    /// Adds the operation of each codec to the group.
    pub fn join<'f>(&'f self, group: &mut Group<'f>, operation: &'static str, bytes: &[u8], sum: i64) {
        if !group.takes_remote() {
            return;
        }
        for remote in
            self.0.get_or_init(|| ["franz-go", "kafka-clients"].into_iter().filter_map(Remote::start).collect())
        {
            assert_eq!(remote.ask(&format!("load {}", codec::hex(bytes))), sum, "{}", remote.name);
            let time = move |count| remote.ask(&format!("{operation} {count}")).unsigned_abs();
            group.add_remote(remote.name, move |count| Duration::from_nanos(time(count)));
        }
    }
}

impl Remote {
    /// Returns `None` if the language is not installed.
    #[allow(clippy::zombie_processes, reason = "it lives as long as the bench")]
    fn start(name: &'static str) -> Option<Remote> {
        let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/other-languages"));
        let child =
            command.args(["--batches", name]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("a script");
        let (mut answers, mut first) = (BufReader::new(child.stdout?), String::new());
        answers.read_line(&mut first).expect("text");
        if first.starts_with("not-run:") {
            print!("{first}");
            return None;
        }
        assert_eq!(first.trim(), "ready", "{name}");
        Some(Remote { name, pipes: RefCell::new((child.stdin?, answers)) })
    }

    fn ask(&self, line: &str) -> i64 {
        let ((questions, answers), mut answer) = (&mut *self.pipes.borrow_mut(), String::new());
        questions
            .write_all(format!("{line}\n").as_bytes())
            .and_then(|()| answers.read_line(&mut answer))
            .expect("a pipe");
        answer.trim().parse().unwrap_or_else(|_| panic!("{} answered {answer:?}", self.name))
    }
}
