//! Finds security settings in a form that the suite does not apply: under a prefix, in another spelling, or in a file
//! of another format. It reads lines and not properties, so that it works on any format.

use anyhow::ensure;

const FORMAT: &str = "the suite reads the properties of a Java client or of librdkafka, with keys that have no prefix, \
                      such as security.protocol=SASL_SSL";

/// A line that is no comment. Messages show only its number and its key, because the rest may be a secret.
struct Line {
    number: usize,
    key: String,
    /// Whether the key is followed by what follows a key. Otherwise it may be the start of a secret.
    is_setting: bool,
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
        let (key, rest) = text.split_at(end);
        let is_setting = rest.trim_start_matches(['"', '\'', ' ', '\t']).starts_with(['=', ':', '[', ']'])
            && !rest.trim_start_matches('=').is_empty()
            || key.contains('.') && rest.starts_with(char::is_whitespace);
        (end > 0).then(|| Line { number, key: key.to_owned(), is_setting, value: words(rest) })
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
        self.sets_protocol("sasl") || self.key.to_lowercase().contains("sasl") && self.value != ["false"]
    }

    /// Whether it has a user, a password or a JAAS entry. Unless `is_for_sasl` demands that its key says so, they may be
    /// for another service.
    fn has_credentials(&self, is_for_sasl: bool) -> bool {
        const NAMES: [&str; 6] = ["user", "username", "pass", "password", "secret", "jaas"];
        let key = self.key.to_lowercase();
        let has_name = |text: &str| words(text).iter().any(|word| NAMES.iter().any(|name| word.ends_with(name)));
        let is_module = key.ends_with("loginmodule") || self.value.iter().any(|word| word.ends_with("loginmodule"));
        let is_own = key.contains("sasl") || !is_for_sasl && !self.mentions_tls();
        // JSON may have all its settings in one line.
        let is_inside = !is_for_sasl && self.value.iter().any(|word| word.ends_with("password"));
        is_module || is_inside || is_own && !self.value.is_empty() && (has_name(&key) || key.contains("token.endpoint"))
    }

    fn has_certificate(&self) -> bool {
        let key = words(&self.key).join(".");
        !self.value.is_empty() && ["keystore.", "ssl.key.", "ssl.certificate."].iter().any(|name| key.contains(name))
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
            (true, true) => self.named(Line::demands_tls),
            (false, true) => self.named(|line| line.demands_tls() || line.mentions_tls()),
            (false, false) => self.named(|line| line.demands_tls() || line.has_certificate()),
        };
        ensure!(
            for_tls.is_empty(),
            "the file asks for TLS in {for_tls}, but the connection would have none: {FORMAT}. Rewrite the file, or add --tls"
        );
        Ok(())
    }

    /// Fails if the file has a login, for a connection that would have none.
    pub fn check_no_login(&self, has_protocol: bool) -> anyhow::Result<()> {
        let is_login = |line: &Line| line.has_credentials(has_protocol) || !has_protocol && line.mentions_login();
        let own = self.named(|line| is_login(line) && line.key.starts_with("sasl."));
        ensure!(
            own.is_empty(),
            "the login in {own} would not be used: set security.protocol to SASL_SSL or SASL_PLAINTEXT, or remove the login"
        );
        self.refuse(self.named(is_login))
    }

    /// Fails if the file has a user in a form that the suite does not read.
    pub fn check_no_user(&self) -> anyhow::Result<()> {
        self.refuse(self.named(|line| line.has_credentials(false) && !line.key.starts_with("sasl.")))
    }

    fn refuse(&self, lines: String) -> anyhow::Result<()> {
        let has_module = self.0.iter().any(|line| line.key.ends_with("LoginModule") || line.key == "KafkaClient");
        let advice = if has_module { ". Give a JAAS entry as the value of sasl.jaas.config" } else { "" };
        ensure!(lines.is_empty(), "cannot apply the login settings in {lines}: {FORMAT}{advice}");
        Ok(())
    }

    fn named(&self, is_meant: impl Fn(&Line) -> bool) -> String {
        const NAMED: usize = 10;
        let name = |line: &Line| match line.is_setting {
            true => format!("{:.100} (line {})", line.key, line.number),
            false => format!("line {}", line.number),
        };
        Vec::from_iter(self.0.iter().filter(|line| is_meant(line)).take(NAMED).map(name)).join(", ")
    }
}

/// The warning for a file from which the suite takes nothing.
pub(super) fn no_setting() -> String {
    format!("found no TLS or SASL setting to apply: {FORMAT}")
}
