//! Times the functions of a group in turns, so that a machine that drifts slows all of them alike.
//!
//! A bench takes `[WORD]` to select groups by name. With `--test` it calls each function once. With `--instructions` it
//! counts their instructions. If `RANK_FILE` is set, it appends each time to that file.

use std::hint::black_box;
use std::io::Write as _;
use std::process::Command;
use std::time::{Duration, Instant};

/// Each function runs for about this long in a turn, or for one call.
const TURN: Duration = Duration::from_millis(2);
const ROUNDS: usize = 80;

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Time,
    Test,
    /// Runs under valgrind, and reads the counts from the files that it writes.
    Count,
}

/// The options of a run.
pub struct Bench {
    word: String,
    mode: Mode,
}

impl Bench {
    /// Reads the command line.
    pub fn from_arguments() -> Bench {
        let (mut word, mut mode) = (String::new(), Mode::Time);
        for argument in std::env::args().skip(1) {
            match &*argument {
                "--bench" => {}
                "--test" => mode = Mode::Test,
                "--instructions" => mode = Mode::Count,
                _ if argument.starts_with('-') => {
                    eprintln!("{argument}: a bench takes only [WORD] [--test|--instructions]");
                    std::process::exit(2);
                }
                _ => word = argument,
            }
        }
        if mode == Mode::Count && std::env::var_os(COUNTS).is_none() {
            std::process::exit(run_under_valgrind());
        }
        Bench { word, mode }
    }

    /// Starts a group of functions that do the same work.
    pub fn group<'f>(&self, name: String) -> Group<'f> {
        Group { mode: name.contains(&self.word).then_some(self.mode), name, functions: Vec::new() }
    }
}

/// Makes the given number of calls with the group's buffer, and returns their time.
type Calls<'f> = Box<dyn FnMut(u32, &mut Vec<u8>) -> Duration + 'f>;

/// Functions that are compared with each other.
pub struct Group<'f> {
    name: String,
    /// `None` if the group is not selected.
    mode: Option<Mode>,
    functions: Vec<(&'static str, Calls<'f>)>,
}

impl<'f> Group<'f> {
    /// Adds a function. Its time includes dropping its result.
    pub fn add<T>(&mut self, name: &'static str, mut function: impl FnMut() -> T + 'f) {
        self.add_writer(name, move |_| function());
    }

    /// Adds a function that gets an empty buffer. All functions of a group reuse the same one.
    pub fn add_writer<T>(&mut self, name: &'static str, mut function: impl FnMut(&mut Vec<u8>) -> T + 'f) {
        let calls = move |count, out: &mut Vec<u8>| {
            let start = Instant::now();
            for _ in 0..count {
                out.clear();
                black_box(function(black_box(out)));
            }
            start.elapsed()
        };
        self.functions.push((name, Box::new(calls)));
    }

    /// Whether functions in other processes take part.
    pub fn takes_remote(&self) -> bool {
        matches!(self.mode, Some(Mode::Time | Mode::Test))
    }

    /// Adds a function of another process, which makes the given number of calls and times them itself.
    pub fn add_remote(&mut self, name: &'static str, mut calls: impl FnMut(u32) -> Duration + 'f) {
        // Let a JIT compiler and a garbage collector settle.
        let start = Instant::now();
        while self.mode == Some(Mode::Time) && start.elapsed() < Duration::from_secs(2) {
            calls(100);
        }
        self.functions.push((name, Box::new(move |count, _| calls(count))));
    }

    /// Measures the functions, and prints a line for each.
    pub fn finish(mut self) {
        let out = &mut Vec::new();
        let Some(mode) = self.mode else { return };
        self.functions.iter_mut().for_each(|(_, calls)| _ = calls(1, out));
        let results: Vec<String> = match mode {
            Mode::Test => vec!["ok".to_owned(); self.functions.len()],
            Mode::Count => self.functions.iter_mut().map(|(_, calls)| count(calls, out) + " instructions").collect(),
            Mode::Time => self.times(out).iter().map(|time| format!("{time:.1} ns")).collect(),
        };
        let line = |((name, _), result): (&(&str, _), _)| format!("{} {name} {result}\n", self.name);
        let lines: String = self.functions.iter().zip(results).map(line).collect();
        print!("{lines}");
        if let (Mode::Time, Some(path)) = (mode, std::env::var_os("RANK_FILE")) {
            let file = std::fs::OpenOptions::new().create(true).append(true).open(path);
            file.and_then(|mut file| file.write_all(lines.as_bytes())).expect("RANK_FILE is writable");
        }
    }

    /// Returns nanoseconds per call: the lower quartile of the turns, because noise only makes a function slower.
    fn times(&mut self, out: &mut Vec<u8>) -> Vec<f64> {
        let size = self.functions.len();
        let (mut counts, mut times) = (vec![1_u32; size], vec![Vec::new(); size]);
        // The first rounds only find the number of calls in a turn.
        const FIRST: usize = 4;
        for round in 0..FIRST + ROUNDS {
            for index in (0..size).map(|place| (place + round) % size) {
                let ((_, calls), count) = (&mut self.functions[index], counts[index]);
                // Take the caches and the branch predictor back from the previous function.
                calls(count / 8, out);
                let time = calls(count, out).as_secs_f64() / f64::from(count);
                match round {
                    ..FIRST => counts[index] = (TURN.as_secs_f64() / time.max(1e-9)).ceil() as u32,
                    _ => times[index].push(time * 1e9),
                }
            }
        }
        times.iter_mut().map(|times| *times.select_nth_unstable_by(ROUNDS / 4, f64::total_cmp).1).collect()
    }
}

/// The variable that names the folder of callgrind's files.
const COUNTS: &str = "RANK_COUNTS";

fn run_under_valgrind() -> i32 {
    let program = std::env::current_exe().expect("a program");
    let folder = program.with_extension("counts");
    _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir(&folder).expect("the target directory is writable");
    let mut valgrind = Command::new("valgrind");
    valgrind.args(["-q", "--tool=callgrind", "--toggle-collect=*::timing::counted"]);
    valgrind.arg("--dump-after=kafka_conform_benches::timing::count_is_over");
    valgrind.arg(format!("--callgrind-out-file={}/out", folder.display())).env(COUNTS, folder);
    valgrind.env("GLIBC_TUNABLES", crate::SAME_COPIES).arg(program).args(std::env::args().skip(1));
    valgrind.status().expect("valgrind is installed").code().unwrap_or(2)
}

/// Returns the instructions of one call.
fn count(calls: &mut Calls<'_>, out: &mut Vec<u8>) -> String {
    counted(calls, out);
    count_is_over();
    let files = std::fs::read_dir(std::env::var_os(COUNTS).expect("it is set")).expect("a folder");
    let mut files = files.map(|file| file.expect("a file").path());
    let file = files.find(|path| path.extension().is_some()).expect("callgrind wrote a file");
    let text = std::fs::read_to_string(&file).expect("text");
    std::fs::remove_file(file).expect("the folder is writable");
    text.lines().find_map(|line| line.strip_prefix("totals: ")).expect("a total").to_owned()
}

#[inline(never)]
fn counted(calls: &mut Calls<'_>, out: &mut Vec<u8>) {
    black_box(calls(1, out));
}

#[inline(never)]
fn count_is_over() {
    black_box(COUNTS);
}
