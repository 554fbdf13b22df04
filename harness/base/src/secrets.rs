//! Redacts secrets from reports and terminal output.

use std::collections::BTreeSet;
use std::ops::{Deref, Range};
use std::sync::{LazyLock, Mutex, OnceLock};

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use codec::{hex, parse_hex};
use regex_lite::Regex;
use serde_json::Value as Json;

use crate::parallel::locked;
use show::text::visible;

/// Whether the name of a config suggests a secret, in any broker.
pub fn names_secret(config: &str) -> bool {
    show::names_secret(config)
}

/// The configuration of the suite's own broker, which contains its passwords.
const SERVER_PROPERTIES: &str = "adapters/apache-kafka/server.properties";

/// The values in `SERVER_PROPERTIES` whose names satisfy `named`.
pub fn own_secrets(named: fn(&str) -> bool) -> Vec<String> {
    let lines = crate::compiled_in::text(SERVER_PROPERTIES).lines().filter_map(|line| line.split_once('='));
    let mut secrets: Vec<String> = lines.filter(|(name, _)| named(name)).map(|(_, value)| value.to_owned()).collect();
    secrets.dedup();
    secrets
}

/// Strings that no report may show. They come from our environment, a broker's startup settings, the values that cases
/// set, and returned configs that are sensitive, are passwords or are named like one.
#[derive(Clone, Debug, Default)]
pub struct Secrets {
    texts: BTreeSet<Vec<u8>>,
    /// The total size of `texts`, in bytes.
    size: usize,
    /// Whether the secrets exceeded the limits. All text is then withheld.
    full: bool,
    /// Built on first use.
    forms: OnceLock<Forms>,
}

static IN_ARGUMENTS: OnceLock<Vec<String>> = OnceLock::new();
static OF_LOGINS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// A shorter value would match ordinary words.
const DISTINCT: usize = 6;

/// This many consecutive hex digits are treated as the bytes of a message.
const MANY_DIGITS: usize = 32;

/// All encodings in which the secrets may appear.
#[derive(Clone, Debug)]
struct Forms {
    finder: AhoCorasick,
    /// Whether each pattern is hex.
    is_hex: Vec<bool>,
}

/// A case or a response, whose type only a higher crate knows.
pub trait HasSecrets {
    fn add_to(&self, secrets: &mut Secrets);
}

impl<T: Deref<Target: HasSecrets>> HasSecrets for T {
    fn add_to(&self, secrets: &mut Secrets) {
        (**self).add_to(secrets);
    }
}

impl Secrets {
    /// Adds the secrets that a broker case sets.
    pub fn set_by(&mut self, case: &impl HasSecrets) {
        case.add_to(self);
    }

    /// Adds the secrets that a broker's response contains.
    pub fn shown_in(&mut self, answer: &impl HasSecrets) {
        answer.add_to(self);
    }

    /// Shorter strings match too much by chance. They are redacted only as the value of a secret config.
    const SHORTEST: usize = 4;
    /// Limits on the number and total size of secrets. A broker may mark millions of values as sensitive.
    const MOST: usize = 2_000;
    const MOST_BYTES: usize = 64 << 10;

    /// Notes the passwords in the arguments of this process. Call it before any output.
    pub(crate) fn note_arguments(words: &[String]) {
        IN_ARGUMENTS.get_or_init(|| passwords_among(words));
    }

    /// Notes the secret of a login. A command that prints a token may also contain it.
    pub fn note_login(secret: &str) {
        locked(&OF_LOGINS).push(secret.to_owned());
    }

    /// The values of environment variables that are named like secrets, and the passwords in the arguments. A peer gets
    /// them, and may print them.
    pub fn of_environment() -> &'static Secrets {
        static FOUND: LazyLock<Secrets> = LazyLock::new(|| {
            const NAMES: [&str; 7] = ["PASSWORD", "PASSWD", "PASSPHRASE", "TOKEN", "SECRET", "KEY", "CREDENTIAL"];
            let mut secrets = Secrets::default();
            for (name, value) in std::env::vars_os() {
                let (name, value) = (name.to_string_lossy().to_ascii_uppercase(), value.to_string_lossy());
                if value.len() >= DISTINCT && NAMES.iter().any(|secret| name.contains(secret)) {
                    secrets.add(value.as_bytes());
                }
            }
            let in_arguments = IN_ARGUMENTS.get().into_iter().flatten().filter(|value| value.len() >= DISTINCT);
            in_arguments.for_each(|value| secrets.add(value.as_bytes()));
            secrets
        });
        &FOUND
    }

    /// The secrets that are known before the first request.
    pub fn of_broker() -> Secrets {
        let mut secrets = Secrets::of_environment().clone();
        own_secrets(names_secret).iter().for_each(|text| secrets.add(text.as_bytes()));
        secrets
    }

    /// The secrets that are known before the first request, plus the login secrets in `own`.
    pub fn with<'s>(own: impl Iterator<Item = &'s str>) -> Secrets {
        let mut secrets = Secrets::of_broker();
        own.for_each(|own| secrets.add(own.as_bytes()));
        secrets
    }

    /// The number of secrets, plus one if they exceeded the limits.
    pub fn count(&self) -> usize {
        self.texts.len() + usize::from(self.full)
    }

    /// Whether the secrets exceeded the limits.
    pub fn is_full(&self) -> bool {
        self.full
    }

    /// Adds `text` and each of its lines. If it is a list of options such as `sasl.jaas.config`, adds its passwords
    /// too.
    pub fn add(&mut self, text: &[u8]) {
        self.add_one(text);
        // A PEM key has several lines, which a message may show separately.
        text.split(|&byte| byte == b'\n').for_each(|line| self.add_one(line.trim_ascii()));
        if let Ok(options) = std::str::from_utf8(text) {
            passwords_in(options).for_each(|password| self.add_one(password.as_bytes()));
        }
    }

    /// Adds all secrets of `other`, and returns whether any was new.
    pub fn merge(&mut self, other: &Secrets) -> bool {
        let before = self.count();
        other.texts.iter().for_each(|text| self.add_one(text));
        self.full |= other.full;
        self.count() > before
    }

    fn add_one(&mut self, text: &[u8]) {
        // Common config values are not secrets.
        let plain = text == b"true" || text == b"false" || text.len() < 6 && text.iter().all(u8::is_ascii_digit);
        if text.len() < Secrets::SHORTEST || plain || self.texts.contains(text) {
            return;
        }
        if self.texts.len() == Secrets::MOST || self.size + text.len() > Secrets::MOST_BYTES {
            self.full = true;
            return;
        }
        self.texts.insert(text.to_vec());
        self.size += text.len();
        self.forms = OnceLock::new();
    }

    /// Redacts every secret, whether it is plain, quoted, URL-encoded, in hex, in base64 or a list of bytes.
    pub fn blanked(&self, bytes: Vec<u8>) -> Vec<u8> {
        let mut blanked = self.blanked_once(&bytes);
        // A hex string may be a whole message that contains a secret in any of these encodings.
        let mut start = 0;
        for part in bytes.chunk_by(|one, next| one.is_ascii_hexdigit() == next.is_ascii_hexdigit()) {
            let digits = part.get(..part.len() & !1).filter(|digits| digits.len() >= MANY_DIGITS);
            let held = digits.and_then(|digits| parse_hex(std::str::from_utf8(digits).ok()?).ok()).unwrap_or_default();
            for (at, (shown, held)) in self.blanked_once(&held).into_iter().zip(held).enumerate() {
                if shown != held {
                    blanked[start + 2 * at..][..2].copy_from_slice(b"2a");
                }
            }
            start += part.len();
        }
        blanked
    }

    fn blanked_once(&self, bytes: &[u8]) -> Vec<u8> {
        let Forms { finder, is_hex } = self.forms.get_or_init(|| Forms::of(&self.texts));
        let mut blanked = bytes.to_vec();
        for found in finder.find_overlapping_iter(bytes) {
            let is_hex = is_hex[found.pattern().as_usize()];
            if !is_hex && is_within_hex(bytes, found.range()) {
                continue;
            }
            // Redacted hex must remain valid hex.
            let blank: &[u8] = if is_hex { b"2a" } else { b"*" };
            blanked[found.range()].chunks_mut(blank.len()).for_each(|part| part.copy_from_slice(&blank[..part.len()]));
        }
        blanked
    }

    /// Redacts a string. If the secrets exceeded the limits, returns a notice instead.
    pub fn blanked_text(&self, text: &str) -> String {
        if self.full {
            let what = "left out: too many values are marked as secret, or an environment variable named like a secret \
                        has more than 64 KiB";
            return what.to_owned();
        }
        String::from_utf8_lossy(&self.blanked(text.as_bytes().to_vec())).into_owned()
    }

    /// Redacts a stored command word by word, because quoting can break up a secret.
    pub fn blanked_command(&self, command: &str) -> String {
        let (words, mut all) = (crate::shell::words(command), self.clone());
        let logins = Vec::from_iter(locked(&OF_LOGINS).iter().filter(|secret| secret.len() >= DISTINCT).cloned());
        logins.iter().for_each(|secret| all.add(secret.as_bytes()));
        // A short password is blanked only in its place.
        let (mut line, mut blanked) = (words.join("\0"), Vec::new());
        for place in Vec::from_iter(password_places(&line)) {
            line.replace_range(place.clone(), &"*".repeat(place.len()));
        }
        blanked.extend(line.split('\0').map(|word| all.blanked_text(word)));
        // A secret may also span several words.
        all.blanked_text(&if blanked == words { command.to_owned() } else { shell_words::join(blanked) })
    }

    /// The same secrets, and also each as `change` writes it.
    pub fn and_as(&self, change: impl Fn(Vec<u8>) -> Vec<u8>) -> Secrets {
        let mut all = self.clone();
        self.texts.iter().for_each(|text| all.add_one(&change(text.clone())));
        all
    }

    /// Redacts the keys and values of JSON. Returns a string if the result is no longer valid JSON.
    pub fn blanked_json(&self, json: Json) -> Json {
        let text = json.to_string();
        let blanked = self.blanked_text(&text);
        if blanked == text { json } else { serde_json::from_str(&blanked).unwrap_or(Json::String(blanked)) }
    }
}

impl Forms {
    fn of(texts: &BTreeSet<Vec<u8>>) -> Forms {
        let (mut forms, mut is_hex) = (Vec::new(), Vec::new());
        let mut add = |form: Vec<u8>, hex: bool| {
            forms.push(form);
            is_hex.push(hex);
        };
        for text in texts {
            add(text.clone(), false);
            // In quotes, as in JSON.
            let quoted = Json::from(String::from_utf8_lossy(text)).to_string();
            add(quoted.as_bytes()[1..quoted.len() - 1].to_vec(), false);
            add(hex(text).into_bytes(), true);
            add(hex(text).to_uppercase().into_bytes(), true);
            add(visible(&String::from_utf8_lossy(text)).into_bytes(), false);
            let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte);
            let in_address = |&byte: &u8| if plain(byte) { char::from(byte).into() } else { format!("%{byte:02X}") };
            add(text.iter().map(in_address).collect::<String>().into_bytes(), false);
            // As languages print bytes: `<Buffer 68 75>`, `[104, 117]`, `[104 117]`.
            let listed = |each: fn(&u8) -> String, between| text.iter().map(each).collect::<Vec<_>>().join(between);
            for between in [" ", ":"] {
                add(listed(|byte| format!("{byte:02x}"), between).into_bytes(), false);
            }
            for between in [", ", ",", " "] {
                add(listed(u8::to_string, between).into_bytes(), false);
            }
            for form in in_base64(text) {
                add(form.replace('+', "-").replace('/', "_").into_bytes(), false);
                add(form.into_bytes(), false);
            }
        }
        // Every run builds at least one automaton. A faster kind takes longer to build than it saves.
        let kind = Some(AhoCorasickKind::ContiguousNFA);
        let finder = AhoCorasick::builder().kind(kind).build(&forms).expect("the texts are few and short");
        Forms { finder, is_hex }
    }
}

/// Whether `digits` is part of a long hex string. Messages are full of `000000`, which does not reveal a password
/// `000000`.
fn is_within_hex(bytes: &[u8], digits: Range<usize>) -> bool {
    let is_digit = |byte: &&u8| byte.is_ascii_hexdigit();
    let before = bytes[..digits.start].iter().rev().take(MANY_DIGITS).take_while(is_digit).count();
    let behind = bytes[digits.end..].iter().take(MANY_DIGITS).take_while(is_digit).count();
    before + behind >= MANY_DIGITS && bytes[digits].iter().all(|byte| byte.is_ascii_hexdigit())
}

/// The values of options such as `password="..."`, and of `user_NAME` as in Kafka's `PlainLoginModule`.
fn passwords_in(options: &str) -> impl Iterator<Item = &str> {
    options.match_indices('=').filter_map(|(at, _)| {
        let (name, value) = (options[..at].trim_end(), options[at + 1..].trim_start());
        let name = name.rsplit(|c: char| !c.is_ascii_alphanumeric() && !"_.-".contains(c)).next()?;
        let value = match value.chars().next()? {
            quote @ ('"' | '\'') => value[1..].split(quote).next()?,
            _ => value.split(|c: char| c.is_whitespace() || ";,".contains(c)).next()?,
        };
        (names_secret(name) || name.starts_with("user_")).then_some(value)
    })
}

/// The passwords among the words of a command.
fn passwords_among(words: &[String]) -> Vec<String> {
    let line = words.join("\0");
    password_places(&line).map(|place| line[place].to_owned()).collect()
}

/// The places of passwords in a command whose words a zero byte separates. A word may itself be a command.
fn password_places(line: &str) -> impl Iterator<Item = Range<usize>> {
    static PLACES: LazyLock<Regex> = LazyLock::new(|| {
        let name =
            "(?:password|passwd|passphrase|pwd|[-_.]pass|secret|token|credentials?|(?:api|access|secret)[-_.]?key)";
        let value = r#"(?:"([^"\x00]+)|'([^'\x00]+)|([^\s\x00"'&;]+))"#;
        let forms = [
            // A whole word: `--password` and `a b`, or `password=a b`.
            format!(r"(?:^|\x00)(?:-[\w.-]*?{name}\x00([^-\x00][^\x00]*)|[\w.-]*?{name}=([^\x00]+))"),
            format!(r#"\s-[\w.-]*?{name}\s+{value}"#),
            format!(r#"{name}(?:"\s*:|\s*=|:\s)\s*{value}"#),
            format!(r"\b(?:Bearer|Basic)\s+{value}"),
            r#"[\s\x00](?:-u|--user)[\s\x00=]+["']?[^\s\x00:]+:([^\s\x00"']+)"#.to_owned(),
            r"[^\s\x00:/]:([^\s\x00:/]+)@[\w\[]".to_owned(),
        ];
        Regex::new(&format!("(?i){}", forms.join("|"))).expect("it is valid")
    });
    PLACES.captures_iter(line).filter_map(|found| Some(found.iter().skip(1).flatten().next()?.range()))
}

/// The base64 of `text` at each of the three alignments, without the digits that it shares with adjacent bytes.
fn in_base64(text: &[u8]) -> [String; 3] {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    // Each pair is a number of preceding bytes and the number of digits that they affect.
    [(0, 0), (1, 2), (2, 3)].map(|(before, shared)| {
        let bits = text.len() * 8;
        let first = shared * 6 - before * 8;
        let bit = |at: usize| text[at / 8] >> (7 - at % 8) & 1;
        let digit = |at: usize| (at..at + 6).fold(0, |digit, at| digit << 1 | bit(at));
        (first..)
            .step_by(6)
            .take_while(|at| at + 6 <= bits)
            .map(|at| char::from(DIGITS[usize::from(digit(at))]))
            .collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn passwords_within_options_are_secrets_too() {
        let mut secrets = Secrets::default();
        secrets.add(
            br#"org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="hunter 2"
                user_alice='wonder land' clientSecret=looking-glass;"#,
        );
        let said = secrets.blanked_text("admin, hunter 2, wonder land and looking-glass");
        assert_eq!(said, "admin, ********, *********** and *************");
    }

    #[test]
    fn a_command_loses_its_passwords_and_nothing_else() {
        for command in [
            "./adapter --password PW -v",
            "./adapter --sasl-password=PW",
            "java -Dssl.key.password=PW Main",
            "env API_KEY=PW ./adapter",
            "kcat -X sasl.password=PW",
            "--token-command 'curl -u client:PW -d client_secret=PW&scope=a -H \"Authorization: Bearer PW\" host'",
            "--token-command 'login --secret \"PW\" https://al:PW@host/'",
            "--topic-config 'sasl.jaas.config=a.Module required password=\"PW\";'",
            "al:PW@host:9092",
        ] {
            let blanked = Secrets::default().blanked_command(&command.replace("PW", "pw1"));
            assert_eq!(crate::shell::words(&blanked), crate::shell::words(&command.replace("PW", "***")));
        }
        let plain =
            "b:9092 --password-file pw --key k.pem --token-command 'cat token' --case 'broker/*token*' --peer a@1";
        assert_eq!(Secrets::default().blanked_command(plain), plain);
    }

    #[test]
    fn a_secret_is_found_however_languages_print_it() {
        let mut secrets = Secrets::default();
        secrets.add("p\u{e4}/w\nsecond line".as_bytes());
        for form in [
            "p%C3%A4%2Fw%0Asecond%20line",
            "70 c3 a4 2f 77",
            "70:c3:a4:2f:77",
            "112, 195, 164, 47, 119",
            "112 195 164 47 119",
            "p\u{e4}/w",
            "second line",
        ] {
            let shown = secrets.blanked_text(&format!("[{form}]"));
            assert_eq!(shown, format!("[{}]", "*".repeat(form.len())));
        }
        assert_eq!(secrets.blanked_json(json!([112, 195, 164, 47, 119])), json!("[******************]"));
    }

    #[test]
    fn the_bytes_of_a_message_are_no_secret_of_digits() {
        let mut secrets = Secrets::default();
        secrets.add(b"000000");
        let message = "0000001a00200001".repeat(4);
        assert_eq!(secrets.blanked_text(&message), message);
        let shown = secrets.blanked_text(&format!("000000 and {message}303030303030{message}"));
        assert_eq!(shown, format!("****** and {message}2a2a2a2a2a2a{message}"));
    }

    #[test]
    fn too_many_secrets_leave_nothing_to_show() {
        let mut secrets = Secrets::default();
        (0..=Secrets::MOST).for_each(|number| secrets.add(format!("secret-{number}").as_bytes()));
        assert!(!secrets.blanked_text(&format!("say secret-{}", Secrets::MOST)).contains("secret-"));
        let shown = secrets.blanked_json(json!({ "a": [1, format!("secret-{}", Secrets::MOST)] }));
        assert!(!shown.to_string().contains("secret-"), "{shown}");
    }

    #[test]
    fn json_is_blanked_in_names_and_values() {
        let mut secrets = Secrets::default();
        secrets.add(b"hunter2");
        let shown = secrets.blanked_json(json!({ "hunter2": ["a hunter2", 2, "68756e74657232"] }));
        assert_eq!(shown, json!({ "*******": ["a *******", 2, "2a2a2a2a2a2a2a"] }));
    }
}
