//! Measures groups of functions. `cargo bench` times each with criterion, and takes criterion's options.
//!
//! If `RANK_FILE` is set, the functions of a group take turns instead, so that a machine that drifts slows all of them
//! alike, and each time is appended to that file. `--instructions` counts their instructions. Both take `[WORD]` to
//! select groups by name.

use criterion::Criterion;
use std::hint::black_box;
use std::io::Write as _;
use std::process::Command;
use std::time::{Duration, Instant};

/// Each function runs for about this long in a turn, or for one call.
const TURN: Duration = Duration::from_millis(2);
const ROUNDS: usize = 80;

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Criterion,
    Turns,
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
        if std::env::var_os("RANK_FILE").is_none() && !std::env::args().any(|argument| argument == "--instructions") {
            return Bench { word: String::new(), mode: Mode::Criterion };
        }
        let (mut word, mut mode) = (String::new(), Mode::Turns);
        for argument in std::env::args().skip(1) {
            match &*argument {
                "--bench" => {}
                "--instructions" => mode = Mode::Count,
                _ if argument.starts_with('-') => {
                    eprintln!("{argument}: ranking and counting take only [WORD]");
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
        matches!(self.mode, Some(Mode::Criterion | Mode::Turns))
    }

    /// Adds a function of another process, which makes the given number of calls and times them itself.
    pub fn add_remote(&mut self, name: &'static str, mut calls: impl FnMut(u32) -> Duration + 'f) {
        // Let a JIT compiler and a garbage collector settle. Criterion has its own warm-up.
        let start = Instant::now();
        while self.mode == Some(Mode::Turns) && start.elapsed() < Duration::from_secs(2) {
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
            Mode::Criterion => return self.criterion(out),
            Mode::Count => self.functions.iter_mut().map(|(_, calls)| count(calls, out) + " instructions").collect(),
            Mode::Turns => self.times(out).iter().map(|time| format!("{time:.1} ns")).collect(),
        };
        let line = |((name, _), result): (&(&str, _), _)| format!("{} {name} {result}\n", self.name);
        let lines: String = self.functions.iter().zip(results).map(line).collect();
        print!("{lines}");
        if let (Mode::Turns, Some(path)) = (mode, std::env::var_os("RANK_FILE")) {
            let file = std::fs::OpenOptions::new().create(true).append(true).open(path);
            file.and_then(|mut file| file.write_all(lines.as_bytes())).expect("RANK_FILE is writable");
        }
    }

    fn criterion(&mut self, out: &mut Vec<u8>) {
        let criterion = Criterion::default().warm_up_time(Duration::from_millis(300)).sample_size(50);
        let mut criterion = criterion.measurement_time(Duration::from_secs(1)).configure_from_args();
        let mut group = criterion.benchmark_group(&self.name);
        for (name, calls) in &mut self.functions {
            let mut time = |count: u64| calls(count.try_into().expect("no function is that fast"), out);
            group.bench_function(*name, |bencher| bencher.iter_custom(&mut time));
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
