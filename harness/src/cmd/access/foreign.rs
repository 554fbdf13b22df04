//! Finds security settings in a form that the suite does not apply: under a prefix, in another spelling, or in a file
//! of another format. It reads lines and not properties, so that it works on any format.

use anyhow::{bail, ensure};

const FORMAT: &str = "the suite reads the properties of a Java client or of librdkafka, with keys that have no prefix, \
                      such as security.protocol=SASL_SSL";

/// A line that is no comment. Messages show only its number and its key, because the rest may be a secret.
struct Line {
    number: usize,
    key: String,
    /// The words after the key, in lower case.
    value: Vec<String>,
}

fn words(text: &str) -> Vec<String> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

impl Line {
    fn parse(number: usize, text: &str) -> Option<Line> {
        let text = text.trim();
        if ["#", "!", ";", "//"].iter().any(|comment| text.starts_with(comment)) {
            return None;
        }
        let text =
            text.strip_prefix("export ").unwrap_or(text).trim_start_matches(|letter: char| !letter.is_alphabetic());
        let end = text.find(|letter: char| !letter.is_alphanumeric() && !"._-".contains(letter)).unwrap_or(text.len());
        (end > 0).then(|| Line { number, key: text[..end].to_owned(), value: words(&text[end..]) })
    }

    /// Whether it sets the security protocol to one that starts like this.
    fn sets_protocol(&self, start: &str) -> bool {
        (words(&self.key).concat() + &self.value.concat()).contains(&format!("securityprotocol{start}"))
    }

    fn demands_tls(&self) -> bool {
        self.sets_protocol("ssl") || self.sets_protocol("saslssl")
    }

    fn mentions_tls(&self) -> bool {
        let is_off = self.value == ["false"] && !self.key.to_lowercase().contains("verif");
        let is_in_key = words(&self.key)
            .iter()
            .any(|word| ["ssl", "tls", "truststore"].iter().any(|name| word.starts_with(name) || word.ends_with(name)));
        let is_in_value =
            !self.key.starts_with("sasl.") && self.value.iter().any(|word| word == "ssl" || word == "tls");
        is_in_key && !is_off || is_in_value
    }

    fn mentions_login(&self) -> bool {
        self.sets_protocol("sasl") || self.key.to_lowercase().contains("sasl")
    }
}

/// The lines of the file of `--config`.
#[derive(Default)]
pub(super) struct Lines(Vec<Line>);

impl Lines {
    pub fn of(text: &str) -> Lines {
        let text = text.replace("\r\n", "\n");
        Lines((1..).zip(text.split(['\n', '\r'])).filter_map(|(number, line)| Line::parse(number, line)).collect())
    }

    /// Fails if a connection without TLS would have less security than the file asks for. `has_protocol` says that the
    /// suite has read `security.protocol` from it.
    pub fn check_plaintext(&self, has_protocol: bool, has_login: bool) -> anyhow::Result<()> {
        let for_tls = match (has_protocol, has_login) {
            (true, false) => return Ok(()),
            (false, true) => self.named(|line| line.demands_tls() || line.mentions_tls()),
            _ => self.named(Line::demands_tls),
        };
        if !for_tls.is_empty() {
            bail!(
                "the file asks for TLS in {for_tls}, but the connection would have none: {FORMAT}. Rewrite the file, or add --tls"
            );
        }
        let for_login = self.named(|line| line.mentions_login() && !line.key.starts_with("sasl."));
        ensure!(has_login || for_login.is_empty(), "cannot apply the login settings in {for_login}: {FORMAT}");
        Ok(())
    }

    fn named(&self, is_meant: impl Fn(&Line) -> bool) -> String {
        const NAMED: usize = 10;
        let lines = self.0.iter().filter(|line| is_meant(line)).take(NAMED);
        Vec::from_iter(lines.map(|line| format!("{:.100} (line {})", line.key, line.number))).join(", ")
    }
}

/// The warning for a file from which the suite takes nothing.
pub(super) fn no_setting() -> String {
    format!("found no TLS or SASL setting to apply: {FORMAT}")
}
