//! Writes a history from many threads.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::Path;
use std::sync::Mutex;
use std::time::Instant;

use super::event::{Event, Head, Op, Place, Process, SECOND, Time, Value};
use base::parallel::locked;
use base::writer::{self, Kind};

/// An open history. The order of its lines is the order in time, so each start of the file is a history too.
pub struct Log {
    began: Instant,
    state: Mutex<State>,
}

struct State {
    file: BufWriter<File>,
    last: Time,
    flushed: Time,
    values: Value,
    has_read_commit: bool,
    trouble: Option<io::Error>,
}

impl Log {
    pub fn create(path: &Path, head: &Head) -> io::Result<Log> {
        let first = serde_json::to_string(&head.clone().shared())? + "\n";
        let file = BufWriter::with_capacity(256 << 10, writer::write(path, Kind::History, first)?);
        Ok(Log {
            began: Instant::now(),
            state: Mutex::new(State { file, last: 0, flushed: 0, values: 0, has_read_commit: false, trouble: None }),
        })
    }

    /// Appends an event, and returns its time.
    pub fn note(&self, process: Process, node: Option<i32>, op: Op) -> Time {
        self.append(&mut locked(&self.state), process, node, op)
    }

    /// Appends a send of the next `count` values. Returns its time and its first value.
    pub fn send(
        &self,
        process: Process,
        partition: Place,
        count: u32,
        transaction: Option<Time>,
        copies: Vec<(Value, u32)>,
    ) -> (Time, Value) {
        let state = &mut *locked(&self.state);
        let first = state.values;
        state.values += Value::from(count);
        (self.append(state, process, None, Op::Send { partition, first, count, transaction, copies }), first)
    }

    fn append(&self, state: &mut State, process: Process, node: Option<i32>, op: Op) -> Time {
        state.last = (self.began.elapsed().as_micros() as Time).max(state.last + 1);
        state.has_read_commit |= matches!(op, Op::GotOffset { offset: 0.., .. });
        let State { file, last, flushed, trouble, .. } = state;
        // After an error nothing is written, so that the file has no gap.
        if trouble.is_none() {
            let written = serde_json::to_writer(&mut *file, &Event { at: *last, process, node, op: op.shared() });
            let mut written = written.map_err(io::Error::from).and_then(|()| file.write_all(b"\n"));
            if *last > *flushed + SECOND {
                (written, *flushed) = (written.and_then(|()| file.flush()), *last);
            }
            *trouble = written.err();
        }
        *last
    }

    /// The time of the last event.
    pub fn now(&self) -> Time {
        locked(&self.state).last
    }

    /// How many records were sent so far.
    pub fn values(&self) -> Value {
        locked(&self.state).values
    }

    /// Whether a group has got one of its committed offsets back.
    pub fn has_read_commit(&self) -> bool {
        locked(&self.state).has_read_commit
    }

    pub fn has_failed(&self) -> bool {
        locked(&self.state).trouble.is_some()
    }

    /// Writes the rest, and returns the first error.
    pub fn close(&self) -> io::Result<()> {
        let state = &mut *locked(&self.state);
        state.trouble.take().map_or_else(|| state.file.flush(), Err)
    }
}
