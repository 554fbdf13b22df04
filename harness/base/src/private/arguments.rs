//! Stand-ins for the addresses, paths, users and programs in a command.
//!
//! A command that repeats a check has words such as `ADDRESS.3f9a01c2`. The user's state folder keeps what each stands for,
//! and the program reads it from there. So the command still works for that user, and tells nobody else anything.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{LazyLock, OnceLock};

use regex_lite::{Captures, Regex};
use sha2::{Digest as _, Sha256};

use super::{HAS_USERS_BROKER, names, words};
use crate::secrets::Secrets;
use crate::{files, shell, writer};

/// The private arguments of this process.
#[derive(Debug, Default)]
pub struct Arguments {
    /// The options whose values are private, each with the word for its value, such as `--config` and `FILE`.
    pub options: BTreeMap<String, &'static str>,
    /// The addresses of brokers, as the user gave them.
    pub addresses: Vec<String>,
    /// Whether the words after `--` start a program.
    pub has_program: bool,
    /// The words of all these values.
    pub words: Vec<String>,
}

static GIVEN: OnceLock<Arguments> = OnceLock::new();

static STAND_IN: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\b(ADDRESS|COMMAND|DIR|FILE|REPORT|TEMPLATE|TOPIC|USER)\.[0-9a-f]{8}\b").expect("it is valid")
});

impl Arguments {
    /// Makes these the arguments of this process, and learns the hosts and folders in them.
    pub fn apply(self) {
        Secrets::note_arguments(&self.words);
        HAS_USERS_BROKER.store(!self.addresses.is_empty() || self.options.contains_key("--start"), Ordering::Relaxed);
        let of_words =
            self.words.iter().filter_map(|word| Path::new(word.rsplit('=').next()?).parent().map(PathBuf::from));
        let is_users =
            |folder: &PathBuf| folder.is_absolute() && folder.iter().count() > 2 && !folder.starts_with("/usr");
        let folders = std::env::current_dir().into_iter().chain(std::env::home_dir()).chain(of_words).filter(is_users);
        let mut names = names();
        folders.for_each(|folder| names.learn(folder.as_os_str().as_encoded_bytes()));
        self.addresses.iter().flat_map(|list| hosts(list)).for_each(|host| names.learn(host.as_bytes()));
        let _ = GIVEN.set(self);
    }

    /// Replaces each private value among these words with what `stand_in` makes of its kind and its words.
    fn replaced(&self, words: Vec<String>, stand_in: impl Fn(&str, &[String]) -> String) -> Vec<String> {
        let (mut shown, mut words) = (Vec::new(), words.into_iter());
        while let Some(word) = words.next() {
            let (option, value) = word.split_once('=').map_or((&*word, None), |(option, value)| (option, Some(value)));
            if word == "--" && self.has_program {
                shown.extend([word, stand_in("COMMAND", &Vec::from_iter(words.by_ref()))]);
            } else if let Some(kind) = self.options.get(option) {
                let value = Vec::from_iter(value.map(str::to_owned).or_else(|| words.next()));
                shown.extend([option.to_owned(), stand_in(kind, &value)]);
            } else if let Some(address) = value.into_iter().chain([&*word]).find(|one| self.is_address(one)) {
                shown.extend((address != word).then(|| option.to_owned()));
                shown.push(stand_in("ADDRESS", &[address.to_owned()]));
            } else {
                shown.push(word);
            }
        }
        shown
    }

    /// Whether a word is one of the addresses, and names a host that not every machine has.
    fn is_address(&self, word: &str) -> bool {
        let is_it = |list: &&String| *list == word || Secrets::of_environment().blanked_text(list) == word;
        self.addresses.iter().filter(is_it).flat_map(|list| hosts(list)).any(|host| !words::is_nobodys(host.as_bytes()))
    }
}

fn hosts(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(|one| one.rsplit_once(':').map_or(one, |(host, _)| host).trim_matches([' ', '[', ']']))
}

/// The command line of a run for a shared file. Only the kind of each private value stays, as in `--out DIR`.
pub fn command(command: &str) -> String {
    let Some(given) = GIVEN.get() else { return command.to_owned() };
    let mut words = given.replaced(shell::words(command), |kind, _| kind.to_owned());
    let is_usual = |part: &str| [".", "..", "target", "release", "debug", "bin"].contains(&part);
    if let Some(program) = words.first_mut().filter(|program| !program.split('/').rev().skip(1).all(is_usual)) {
        *program = program.rsplit('/').next().unwrap_or_default().to_owned();
    }
    if words == shell::words(command) { command.to_owned() } else { shell_words::join(words) }
}

/// One option of a command that repeats a check, for a shared file. It is quoted for a shell.
pub fn option(option: &str) -> String {
    let words = shell::words(option);
    match GIVEN.get().map(|given| given.replaced(words.clone(), keep)) {
        Some(shown) if shown != words => shell_words::join(shown),
        _ => option.to_owned(),
    }
}

/// The address of a broker, or any other name of one, for a shared file.
pub fn address(name: &str) -> String {
    if GIVEN.get().is_some_and(|given| given.is_address(name)) {
        keep("ADDRESS", &[name.to_owned()])
    } else {
        name.to_owned()
    }
}

/// The folder with a file for each stand-in. Only its owner may read it.
fn folder() -> Option<PathBuf> {
    Some(files::state_folder()?.join("local"))
}

/// Stores a value, and returns its stand-in. If that fails, the stand-in only asks the user for the value.
fn keep(kind: &str, words: &[String]) -> String {
    // A secret key makes the stand-in the same in each run, and still lets nobody check a guess.
    static KEY: LazyLock<Vec<u8>> = LazyLock::new(|| {
        let mut key = vec![0; 32];
        getrandom::fill(&mut key).expect("the system has random numbers");
        let stored = folder().and_then(|folder| {
            DirBuilder::new().recursive(true).mode(0o700).create(&folder).ok()?;
            let _ = writer::write(&folder.join("key"), writer::Kind::New, &key);
            fs::read(folder.join("key")).ok()
        });
        stored.unwrap_or(key)
    });
    if let [word] = words
        && is_stand_in(word)
    {
        return word.clone();
    }
    let value = shell_words::join(words);
    let stand_in =
        format!("{kind}.{}", codec::hex(&Sha256::new().chain_update(&*KEY).chain_update(&value).finalize()[..4]));
    folder().inspect(|folder| _ = writer::write(&folder.join(&stand_in), writer::Kind::New, value));
    stand_in
}

fn is_stand_in(word: &str) -> bool {
    STAND_IN.find(word).is_some_and(|found| found.len() == word.len())
}

fn kept(stand_in: &str) -> Option<Vec<String>> {
    Some(shell::words(&fs::read_to_string(folder()?.join(stand_in)).ok()?))
}

/// Replaces each stand-in among the words of a command with its value. The error names one that this user does not have.
pub fn expanded(words: impl IntoIterator<Item = OsString>) -> Result<Vec<OsString>, String> {
    let mut all = Vec::new();
    for word in words {
        let Some(stand_in) = word.to_str().filter(|word| word.contains('.') && is_stand_in(word)) else {
            all.push(word);
            continue;
        };
        let unknown =
            || format!("{stand_in} stands for an argument of the user who ran the check: give your own instead");
        all.extend(kept(stand_in).ok_or_else(unknown)?.into_iter().map(OsString::from));
    }
    Ok(all)
}

/// Replaces each stand-in of this user in a text with its value, quoted for a shell.
pub(super) fn revealed(text: &str) -> String {
    STAND_IN.replace_all(text, |found: &Captures| kept(&found[0]).map_or(found[0].to_owned(), shell::join)).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_private_value_of_a_command_is_replaced_however_it_is_written() {
        let given = Arguments {
            options: BTreeMap::from([("--out".to_owned(), "DIR"), ("--user".to_owned(), "USER")]),
            addresses: ["b1.test:9092,b2.test:9092", "127.0.0.1:9092"].map(str::to_owned).into(),
            has_program: true,
            words: Vec::new(),
        };
        let shown = |line| given.replaced(shell::words(line), |kind, words| format!("{kind}{}", words.len())).join(" ");
        assert_eq!(
            shown("b1.test:9092,b2.test:9092 --out=a/b --case a:b --user 'al ice' -- ./run --out x"),
            "ADDRESS1 --out DIR1 --case a:b --user USER1 -- COMMAND3"
        );
        assert_eq!(shown("--broker=b1.test:9092,b2.test:9092 127.0.0.1:9092"), "--broker ADDRESS1 127.0.0.1:9092");
    }
}
