//! Connection options for a broker, from the command line or from a Kafka client properties file.

mod config;
mod damage;
mod foreign;
mod https;
mod oauth;
pub mod properties;
mod providers;
mod tokens;

use super::keystore::Stores;
use super::{Exit, Failure};
use anyhow::{Context as _, anyhow, bail};
use base::peer::Login;
use base::{files, output};
use brokers::run::{MECHANISMS, Options, Pem};
use config::{CHECKS_CERTIFICATE, CHECKS_NAME, Config, USE_A_COMMAND};
use show::text::visible_line;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The sources of a password: an environment variable, and the option that names a password file.
const PASSWORD: [&str; 2] = ["KAFKA_CONFORM_PASSWORD", "--password-file"];
const GUEST_PASSWORD: [&str; 2] = ["KAFKA_CONFORM_GUEST_PASSWORD", "--guest-password-file"];

/// Options for connecting to a broker.
#[derive(clap::Args)]
#[command(next_help_heading = "TLS, SASL and rights")]
pub struct AccessArgs {
    /// Read TLS and SASL settings from the properties file of a Java client or of librdkafka. Other options override them
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Connect with TLS. The broker's certificate must be valid for HOST
    #[arg(long)]
    tls: bool,
    /// Trust these certificate authorities (PEM) instead of those from the system or from --config
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The client certificate chain (PEM)
    #[arg(long, value_name = "FILE", requires = "key")]
    cert: Option<PathBuf>,
    /// The private key for --cert (PEM). If it is encrypted, set KAFKA_CONFORM_KEY_PASSWORD
    #[arg(long, value_name = "FILE", requires = "cert")]
    key: Option<PathBuf>,
    /// Log in with this SASL mechanism. The password or token is read from --password-file, from
    /// KAFKA_CONFORM_PASSWORD, or from a prompt
    #[arg(long, value_name = "MECHANISM", ignore_case = true,
          value_parser = clap::builder::PossibleValuesParser::new(MECHANISMS))]
    sasl: Option<String>,
    /// The user to log in as
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// A file whose first line is the password
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Log in with OAUTHBEARER, and get each token from this command, as for AWS IAM. It prints the token, or JSON with
    /// access_token and expires_in. It runs again after half of the token's lifetime, or after 30 s if it states none
    #[arg(long, value_name = "COMMAND", conflicts_with = "password_file")]
    token_command: Option<String>,
    /// Put this before the names of scratch topics, groups and transactional ids, if the user has rights only on such names
    #[arg(long, value_name = "TEXT", value_parser = prefix)]
    prefix: Option<String>,
    /// A second user for the cases that test access rights. It logs in with the same mechanism and must have no ACLs.
    /// The password is read from --guest-password-file, from KAFKA_CONFORM_GUEST_PASSWORD, or from a prompt
    #[arg(long, value_name = "USER")]
    guest: Option<String>,
    /// A file whose first line is the guest's password
    #[arg(long, value_name = "FILE", requires = "guest")]
    guest_password_file: Option<PathBuf>,
}

fn prefix(text: &str) -> anyhow::Result<String> {
    const LONGEST: usize = 100;
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    anyhow::ensure!(text.chars().all(is_legal), "a topic's name has only letters, digits, '.', '_' and '-'");
    anyhow::ensure!(text.len() <= LONGEST, "a prefix has at most {LONGEST} characters");
    anyhow::ensure!(!text.starts_with("__"), "names that start with __ are for the broker's internal topics");
    Ok(text.to_owned())
}

impl AccessArgs {
    /// Builds the connection options. Any error is a usage error.
    pub fn options(&self) -> Result<Options, Failure> {
        self.read().map_err(Failure::of_usage)
    }

    /// Warns of each option that the command does not use: those in `unused`, or all if it connects to no address.
    pub(super) fn warn_unused(&self, has_address: bool, unused: &[&str]) {
        let situation = if has_address { "in this command" } else { "unless you give a broker by its address" };
        for given in self.repeated() {
            let option = given.split(' ').next().unwrap_or_default();
            super::options::warn_unused(!has_address || unused.contains(&option), option, situation);
        }
    }

    fn read(&self) -> anyhow::Result<Options> {
        let pem = |path| Pem::read(path).map_err(anyhow::Error::msg);
        let in_file = |what: anyhow::Error| match &self.config {
            Some(path) => anyhow!("--config {}: {what}", path.display()),
            None => what,
        };
        let config = self.config.as_deref().map(Config::read).transpose().map_err(in_file)?.unwrap_or_default();
        let mut options = Options { tls: self.tls || config.protocol().ends_with("SSL"), ..Options::default() };
        options.prefix = self.prefix.clone().unwrap_or_default();
        if !options.tls && (self.ca.is_some() || self.cert.is_some()) {
            bail!("--ca and --cert need a TLS connection: add --tls");
        }
        if options.tls {
            let (stores, of_store) = (Stores(&config.settings), |error| in_file(config.without_paths(error)));
            options.ca = match &self.ca {
                Some(path) => Some(pem(path)?),
                None => stores.authorities().map_err(of_store)?,
            };
            let identity = match self.cert.as_ref().zip(self.key.as_ref()) {
                Some((chain, key)) => Some((pem(chain)?, pem(key)?)),
                None => stores.identity().map_err(of_store)?,
            };
            options.identity = identity
                .map(|(chain, key)| stores.decrypted(key).map(|key| (chain, key)))
                .transpose()
                .map_err(anyhow::Error::msg)?;
            let algorithm = config.settings.get(CHECKS_NAME);
            options.any_name = algorithm.is_some_and(|name| name.is_empty() || name.eq_ignore_ascii_case("none"));
            let is_off = |value: &str| ["false", "f", "0"].contains(&&*value.to_lowercase());
            options.any_certificate = self.ca.is_none() && config.get(CHECKS_CERTIFICATE).is_some_and(is_off);
            if options.any_certificate {
                output::tell(format_args!(
                    "warning: {CHECKS_CERTIFICATE} is false, so any server can pose as the broker"
                ));
            }
        }
        let mechanism = match &self.sasl {
            Some(mechanism) => Some(mechanism.to_uppercase()),
            None if self.token_command.is_some() => Some("OAUTHBEARER".to_owned()),
            None => config.mechanism().map_err(in_file)?,
        };
        let has_protocol = config.get("security.protocol").is_some();
        if !options.tls {
            config.lines.check_plaintext(has_protocol, mechanism.is_some()).map_err(in_file)?;
        }
        match mechanism.as_deref() {
            None => config.lines.check_no_login(has_protocol).map_err(in_file)?,
            Some("OAUTHBEARER") => {}
            Some(_) if self.user.is_some() || config.credential("username").is_some() => {}
            Some(_) => config.lines.check_no_user().map_err(in_file)?,
        }
        if self.config.is_some() && !config.has_security_setting() {
            output::tell(visible_line(&format!("warning: {}", in_file(anyhow!(foreign::no_setting())))));
        }
        match mechanism {
            Some(mechanism) => options.login = Some(self.login(mechanism, &config)?),
            None if self.user.is_some() || self.password_file.is_some() => {
                bail!("--user and --password-file need a login: add --sasl MECHANISM");
            }
            None => {}
        }
        let ignored = config.ignored(&options, &|key| oauth::follows(&config, key)).join(", ");
        if !ignored.is_empty() {
            output::tell(visible_line(&format!(
                "warning: {}",
                in_file(anyhow!("these settings have no effect: {ignored}"))
            )));
        }
        if let Some(user) = &self.guest {
            let login = options.login.as_ref().context("--guest needs a SASL login: add --sasl MECHANISM")?;
            let secret = secret(self.guest_password_file.as_deref(), GUEST_PASSWORD, &login.mechanism, user)?;
            let extensions =
                if login.mechanism == "OAUTHBEARER" { login.extensions.clone() } else { Default::default() };
            options.guest = Some(Login { user: user.clone(), secret, renew: None, extensions, ..login.clone() });
        }
        Ok(options)
    }

    /// Returns the credentials. Options complete or override those of the file.
    fn login(&self, mechanism: String, config: &Config) -> anyhow::Result<Login> {
        let user = self.user.as_deref().or(config.credential("username")).unwrap_or_default().to_owned();
        if user.is_empty() && mechanism != "OAUTHBEARER" {
            bail!("--sasl {mechanism} needs --user NAME, or a user in the file of --config");
        }
        // The password of the file belongs to its user, and never goes out under another name.
        let is_overridden =
            self.password_file.is_some() || self.sasl.is_some() && std::env::var_os(PASSWORD[0]).is_some();
        let is_its_user = config.credential("username").is_none_or(|own| own == user) && mechanism != "OAUTHBEARER";
        let has_token = mechanism == "OAUTHBEARER" && !is_overridden;
        let renew = match &self.token_command {
            Some(_) if mechanism != "OAUTHBEARER" => bail!("--token-command is for --sasl oauthbearer"),
            Some(command) => Some(tokens::of_command(command)?),
            None if has_token => oauth::source(config, self.ca.as_deref())?,
            None => None,
        };
        let secret = match (config.credential("password").filter(|_| is_its_user && !is_overridden), &renew) {
            (_, Some(renew)) => renew().map_err(anyhow::Error::msg)?,
            (Some(password), _) => password.to_owned(),
            _ if has_token => given_token(config, &user)?,
            _ => secret(self.password_file.as_deref(), PASSWORD, &mechanism, &user)?,
        };
        let mut extensions = config.extensions(&mechanism)?;
        extensions.retain(|name, _| is_its_user || name != "tokenauth");
        Ok(Login { mechanism, user, secret, extensions, renew })
    }

    /// Returns the shell-quoted options for a command that repeats the run. The password is not included.
    pub fn repeated(&self) -> Vec<String> {
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let given = [
            ("--config", path(&self.config)),
            ("--ca", path(&self.ca)),
            ("--cert", path(&self.cert)),
            ("--key", path(&self.key)),
            ("--sasl", self.sasl.clone()),
            ("--user", self.user.clone()),
            ("--password-file", path(&self.password_file)),
            ("--token-command", self.token_command.clone()),
            ("--prefix", self.prefix.clone()),
            ("--guest", self.guest.clone()),
            ("--guest-password-file", path(&self.guest_password_file)),
        ];
        let given =
            given.into_iter().filter_map(|(name, value)| Some(format!("{name} {}", shell_words::quote(&value?))));
        self.tls.then(|| "--tls".to_owned()).into_iter().chain(given).collect()
    }
}

/// Reads a password. It is never passed as an argument, because every user on the machine can see arguments.
fn secret(file: Option<&Path>, [variable, option]: [&str; 2], mechanism: &str, user: &str) -> anyhow::Result<String> {
    // In a damaged file, the user's name may run on into the password.
    let user = damage::first_word(user);
    let secret = match (file, std::env::var(variable)) {
        (Some(path), _) => {
            let text = files::read_text(path).map_err(|error| anyhow!("{}: {error}", path.display()))?;
            let line = text.split(['\r', '\n']).next().unwrap_or_default();
            if line != line.trim() {
                output::tell(format_args!("warning: the password in {} starts or ends with a space", path.display()));
            }
            line.to_owned()
        }
        (None, Ok(secret)) => secret,
        (None, Err(_)) => {
            let what = if mechanism == "OAUTHBEARER" { "Token" } else { "Password" };
            let of = if user.is_empty() { String::new() } else { format!(" for {user}") };
            rpassword::prompt_password(format!("{what}{of}: "))
                .map_err(|_| anyhow!("no password{of}: set {variable}, or pass a password file with {option}"))?
        }
    };
    if secret.is_empty() { Err(anyhow!("the password for {user} is empty")) } else { Ok(secret) }
}

/// Returns the token of a login for which neither an option nor the file has a source that the suite can follow.
fn given_token(config: &Config, user: &str) -> anyhow::Result<String> {
    let token = || secret(None, PASSWORD, "OAUTHBEARER", user);
    match config.token_plugin().filter(|_| std::env::var_os(PASSWORD[0]).is_none()) {
        Some(key) => {
            // This comes before the prompt for a token.
            output::tell(format_args!("warning: the suite cannot get a token through {key}. {USE_A_COMMAND}"));
            token()
        }
        None => token().map_err(|why| anyhow!("{why}. {USE_A_COMMAND}")),
    }
}

/// Resolves `HOST:PORT`, or a bootstrap list of them with commas. Returns the host name and all addresses of the first
/// that keeps a connection open.
pub fn resolved(list: &str) -> Result<(String, Vec<SocketAddr>), Failure> {
    let entries: Vec<&str> = list.split(',').map(str::trim).filter(|entry| !entry.is_empty()).collect();
    if entries.len() <= 1 {
        return resolved_one(entries.first().unwrap_or(&list));
    }
    let mut troubles = Vec::new();
    let mut all: Vec<_> = entries.iter().map(|entry| resolved_one(entry)).collect();
    if let Some(mistyped) = all.iter().position(|one| one.as_ref().is_err_and(|failure| failure.exit == Exit::Usage)) {
        return all.swap_remove(mistyped);
    }
    for (entry, one) in entries.iter().zip(all) {
        let trouble = match one {
            Ok((host, addresses)) => {
                let mut tried = addresses.iter().map(keeps_a_connection);
                let mut last = ErrorKind::AddrNotAvailable;
                if tried.any(|tried| tried.map_err(|error| last = error.kind()).is_ok()) {
                    troubles.iter().for_each(|trouble| base::output::tell(format_args!("skipped {trouble}")));
                    return Ok((host, addresses));
                }
                format!("{entry}: {last}")
            }
            Err(failure) => failure.error.to_string(),
        };
        troubles.push(trouble);
    }
    Err(anyhow!("no node of the list is up: {}", troubles.join("; ")).into())
}

/// A proxy or a container's port also accepts a connection for a dead broker, but closes it at once.
fn keeps_a_connection(address: &SocketAddr) -> std::io::Result<()> {
    const PATIENCE: Duration = Duration::from_secs(3);
    const AT_ONCE: Duration = Duration::from_millis(200);
    let probe = TcpStream::connect_timeout(address, PATIENCE)?;
    probe.set_read_timeout(Some(AT_ONCE))?;
    match probe.peek(&mut [0]) {
        Ok(0) => Err(ErrorKind::ConnectionAborted.into()),
        Err(error) if !matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => Err(error),
        _ => Ok(()),
    }
}

fn resolved_one(address: &str) -> Result<(String, Vec<SocketAddr>), Failure> {
    let unresolved = |what: String| Failure { exit: Exit::Environment, error: anyhow!("{address}: {what}") };
    let addresses = address.to_socket_addrs().map_err(|error| match error.kind() {
        ErrorKind::InvalidInput => {
            Failure::usage(format!("{address}: {error}: give HOST:PORT, such as 127.0.0.1:9092"))
        }
        _ => unresolved(format!("{error}: check the host name")),
    })?;
    let addresses: Vec<SocketAddr> = addresses.collect();
    if addresses.is_empty() {
        return Err(unresolved("the host name resolves to no address".to_owned()));
    }
    let host = address.rsplit_once(':').map_or("", |(host, _)| host);
    Ok((host.to_owned(), addresses))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> anyhow::Result<Options> {
        with(text, &[])
    }

    /// `FILE` among the options is a file with the password `given`.
    fn with(text: &str, options: &[&str]) -> anyhow::Result<Options> {
        use clap::{Args as _, FromArgMatches as _};
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("client.properties");
        std::fs::write(&path, text).unwrap();
        let password = folder.path().join("password");
        std::fs::write(&password, "given\r\n").unwrap();
        let options = options.iter().map(|word| if *word == "FILE" { password.to_str().unwrap() } else { word });
        let words = ["test", "--config", path.to_str().unwrap()].into_iter().chain(options);
        let matches = AccessArgs::augment_args(clap::Command::new("test")).get_matches_from(words);
        AccessArgs::from_arg_matches(&matches).unwrap().read()
    }

    #[test]
    fn options_complete_or_override_the_file() {
        let start = "security.protocol=sasl_plaintext \nsasl.mechanisms=PLAIN\n";
        let whole = "sasl.username=alice\nsasl.password=own";
        for (rest, options, login) in [
            (whole, &[][..], "PLAIN alice own"),
            (whole, &["--password-file", "FILE"], "PLAIN alice given"),
            (whole, &["--user", "bob", "--password-file", "FILE"], "PLAIN bob given"),
            (whole, &["--sasl", "scram-sha-256"], "SCRAM-SHA-256 alice own"),
            ("sasl.password=own", &["--user", "bob"], "PLAIN bob own"),
            ("", &["--sasl", "plain", "--user", "bob", "--password-file", "FILE"], "PLAIN bob given"),
        ] {
            let Login { mechanism, user, secret, .. } =
                with(&format!("{start}{rest}"), options).unwrap().login.unwrap();
            assert_eq!(format!("{mechanism} {user} {secret}"), login);
        }
    }

    #[test]
    fn a_file_that_asks_for_tls_gives_no_login_without_it() {
        let login = ["--sasl", "plain", "--user", "me", "--password-file", "FILE"];
        for (text, key) in [
            ("spring.kafka.security.protocol=SASL_SSL", "spring.kafka.security.protocol (line 1)"),
            (
                "security.protocol=SASL_PLAINTEXT\nconsumer.security.protocol = sasl_ssl",
                "consumer.security.protocol (line 2)",
            ),
            ("spring.kafka.properties[security.protocol]=SSL", "spring.kafka.properties"),
            ("kafka.security.protocol=${PROTOCOL:SASL_SSL}", "kafka.security.protocol"),
            ("export KAFKA_SECURITY_PROTOCOL=\"SASL_SSL\"", "KAFKA_SECURITY_PROTOCOL"),
            ("camel.component.kafka.securityProtocol=SSL", "securityProtocol"),
            ("kafka:\r\n  security:\r\n    protocol: SASL_SSL", "protocol (line 3)"),
            ("kafka_api:\n  tls: {}", "tls"),
            ("[tls]\nca = 'a.pem'", "tls"),
            ("enableTLS: true", "enableTLS"),
            (r#"{"password": "hunter2", "ssl": true}"#, "line 1"),
            (r#"{"sasl.password":"hunter2","security.protocol":"SASL_SSL"}"#, "line 1"),
            ("bootstrap.servers=SASL_SSL://a:1", "bootstrap.servers"),
            ("ssl.endpoint.identification.algorithm=https", "ssl.endpoint"),
        ] {
            let error = with(text, &login).err().unwrap_or_else(|| panic!("{text}")).to_string();
            assert!(error.contains("asks for TLS") && error.contains(key) && !error.contains("hunter2"), "{error}");
            assert!(with(text, &[&login[..], &["--tls"]].concat()).unwrap().tls, "{text}");
        }
        for text in [
            "# security.protocol=SSL",
            "use_tls: false",
            "sasl.password=ssl",
            "security.protocol=SASL_PLAINTEXT\nschema.registry.ssl.truststore.location=a",
        ] {
            assert!(!with(text, &login).unwrap().tls, "{text}");
        }
    }

    #[test]
    fn a_login_in_another_form_stops_the_run() {
        for text in ["kafka:\n  sasl:\n    user: me", "kafka.security.protocol=SASL_PLAINTEXT", "KAFKA_SASL_USER=me"] {
            let error = read(text).err().unwrap().to_string();
            assert!(error.contains("cannot apply") && error.contains("properties of a Java client"), "{error}");
        }
    }

    #[test]
    fn a_file_with_a_login_logs_in_or_is_refused() {
        let entry = "a.PlainLoginModule required username=\"me\" password=\"hunter2\";";
        for (text, says) in [
            (&*format!("KafkaClient {{\n  {}\n}};", entry.replace(' ', "\n  ")), "the value of sasl.jaas.config"),
            (&format!("KafkaClient {{ {entry} }};"), "cannot apply"),
            (entry, "cannot apply"),
            (&format!("sasl.mechanism=PLAIN\nsasl.jaas.config={entry}"), "set security.protocol"),
            ("security.protocol=PLAINTEXT\nsasl.username=me\nsasl.password=hunter2", "sasl.password (line 3)"),
            (&format!("security.protocol=SSL\nconsumer.sasl.jaas.config={entry}"), "cannot apply"),
            ("username=me\npassword=hunter2", "password (line 2)"),
            ("auth:\n  user: me\n  pass: hunter2", "pass (line 3)"),
            (r#"{"brokers": "a:1", "password": "hunter2"}"#, "cannot apply"),
            ("KAFKA_API_KEY=me\nKAFKA_API_SECRET=hunter2", "KAFKA_API_SECRET (line 2)"),
            ("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nusername=me\npassword=hunter2", "username (line 3)"),
        ] {
            for options in [&[][..], &["--tls"]] {
                let error = with(text, options).err().unwrap_or_else(|| panic!("{text}")).to_string();
                assert!(error.contains(says) && !error.contains("hunter2"), "{text}: {error}");
            }
        }
        assert!(read("ssl.keystore.location=me.p12").err().unwrap().to_string().contains("asks for TLS"));
        for text in [
            "security.protocol=PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.jaas.config=\ndatabase.password=a",
            "security.protocol=SSL\nssl.key.password=a\nbasic.auth.user.info=a:b",
        ] {
            assert!(read(text).unwrap().login.is_none(), "{text}");
        }
    }

    #[test]
    fn an_error_names_the_line_of_a_damaged_value_and_quotes_no_password() {
        let lines = [
            "bootstrap.servers=a:1",
            "security.protocol=SASL_SSL",
            "sasl.mechanism=PLAIN",
            "ssl.ca.location=ca.pem",
            "sasl.username=me",
            "sasl.password=hunter2",
        ];
        let mut files = Vec::new();
        for joint in [" ", "\t", ",", ";", "\\n", ""] {
            for first in 0..lines.len() - 1 {
                let key = lines[first].split('=').next().unwrap();
                let text = [&lines[..first], &[&lines[first..].join(joint)]].concat().join("\n");
                files.push((text, format!("line {}: the value of {key} has further", first + 1)));
            }
        }
        let start = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n";
        let jaas = |options: &str| format!("{start}sasl.jaas.config=a.Module required username='me' {options}");
        for (text, says) in [
            ("security.protocol='SSL'", "line 1: security.protocol is SSL in quotes, which"),
            ("security.protocol=SASL_SSL me hunter2", "line 1: security.protocol is SASL_SSL..., which"),
            ("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN:me:hunter2", "line 2: sasl.mechanism is PLAIN..., but"),
            ("security.protocol=SSL\nssl.ca.location=ca.pem hunter2", "line 2: ssl.ca.location is ca.pem...: "),
            ("security.protocol=SSL\nssl.keystore.location=a hunter2.pem", "line 2: ssl.keystore.location is a..."),
            (&format!("{start}sasl.username=me password=hunter2"), "line 3: the value of sasl.username"),
            (&jaas("password=a hunter2;"), "line 3: sasl.jaas.config has text"),
            (&jaas("password='a'hunter2';"), "line 3: sasl.jaas.config has text"),
            (&jaas("password=hunter2==;"), "line 3: sasl.jaas.config has text"),
            (&jaas("password='hunter2'; ssl.key.password=a"), "line 3: the value of sasl.jaas.config"),
        ] {
            files.push((text.to_owned(), says.to_owned()));
        }
        for (text, says) in files {
            let error = read(&text).err().unwrap_or_else(|| panic!("{text}")).to_string();
            assert!(error.contains(&says) && !error.to_lowercase().contains("hunter2"), "{text}: {error}");
        }
    }

    #[test]
    fn a_value_on_several_lines_needs_its_backslashes() {
        for (rest, line) in [
            ("sasl.jaas.config=a.PlainLoginModule required\n  username='me'\n  password='hunter2';", 3),
            ("sasl.jaas.config=a.PlainLoginModule required \\\n  username='me'\n  password='hunter2';", 4),
            ("sasl.jaas.config=a.PlainLoginModule required \\ \n  username='me' password='hunter2';", 3),
            ("sasl.jaas.config=a.PlainLoginModule required \\\n\n  username='me' password='hunter2';", 3),
            ("sasl.jaas.config=a.PlainLoginModule required \\\\\n  username='me' password='hunter2';", 3),
            ("sasl.jaas.config=\n  a.PlainLoginModule required username='me' password='hunter2';", 3),
            ("sasl.jaas.config=a.Module required oauth.client.id='a;b'\n  oauth.client.secret='hunter2';", 3),
            ("ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nssl+hunter2\n-----END PRIVATE KEY-----", 3),
        ] {
            let error =
                read(&format!("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n{rest}")).err().unwrap().to_string();
            let says = format!("line {line} lacks its backslash");
            assert!(error.contains(&says) && !error.contains("hunter2"), "{rest}: {error}");
        }
    }

    #[test]
    fn a_security_key_without_effect_is_named() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "group.id=a\nssl.ca.location=a\nsasl.login.class=a\nsasl.mechanism=PLAIN\n\
                    sasl.jaas.config=M required username=a password=b c=d tokenauth=\"true\";";
        std::fs::write(&file, text).unwrap();
        let login = Some(Login { mechanism: "PLAIN".into(), user: "a".into(), secret: "b".into(), ..Login::default() });
        let config = Config::read(file.path()).unwrap();
        assert_eq!(
            config.ignored(&Options { login, ..Options::default() }, &|_| false),
            ["an unknown option of sasl.jaas.config", "sasl.login.class", "ssl.ca.location", "tokenauth"]
        );
    }

    #[test]
    fn each_kind_of_login_is_read() {
        let java = |mechanism: &str, options: &str| {
            format!(
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\nsasl.jaas.config=a.Module required {options}\n"
            )
        };
        let c = |rest: &str| format!("security.protocol=sasl_plaintext\n{rest}\n");
        let token = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&token, "from.a.file\n").unwrap();
        let from_file = format!("sasl.oauthbearer.token.endpoint.url=file://{}\n", token.path().display());
        for (text, due) in [
            (java("PLAIN", "username='KEY' password='a/b+c';"), "KEY a/b+c"),
            (
                java("PLAIN", r#"username="$ConnectionString" password="Endpoint=sb://a/;Name=b;Key=c=";"#),
                "$ConnectionString Endpoint=sb://a/;Name=b;Key=c=",
            ),
            (
                java("PLAIN", r#"username="tenancy/me/ocid1.streampool.oc1" password="a;b<c";"#),
                "tenancy/me/ocid1.streampool.oc1 a;b<c",
            ),
            (java("PLAIN", r#"username="token" password="token:a";"#), "token token:a"),
            (java("SCRAM-SHA-512", "\\\n  username=\"a\" \\\n  password=\"b\";"), "a b"),
            (java("SCRAM-SHA-512", "\\\r\n\tusername=a \\\r\n\t password=b ;"), "a b"),
            (java("SCRAM-SHA-256", r#"username="id" password="hmac==" tokenauth="true";"#), "id hmac== tokenauth=true"),
            (java("SCRAM-SHA-256", "username=id password=hmac tokenauth=true;"), "id hmac tokenauth=true"),
            (java("PLAIN", r#"username="a" password="p\u00e4\\\\";"#), "a p\u{e4}\\"),
            (
                java("PLAIN", "username=a password=b;")
                    .replace("mechanism=", "mechanism: ")
                    .replace("protocol=", "protocol "),
                "a b",
            ),
            (
                java("OAUTHBEARER", "extension_logicalCluster='lkc-1' extension_identityPoolId='pool-2';") + &from_file,
                " from.a.file identityPoolId=pool-2 logicalCluster=lkc-1",
            ),
            (java("OAUTHBEARER", r#"oauth.access.token="a.b.c";"#), " a.b.c"),
            (
                java("OAUTHBEARER", r#"unsecuredLoginStringClaim_sub="me" unsecuredLoginExtension_trace="7";"#),
                " {sub:me} trace=7",
            ),
            (
                java(
                    "OAUTHBEARER",
                    r#"unsecuredLoginStringClaim_sub="me" unsecuredLoginListClaim_scope=",a,b" unsecuredLoginNumberClaim_n="2";"#,
                ),
                " {n:2.0,scope:[a,b],sub:me}",
            ),
            (c("sasl.mechanisms=PLAIN\nsasl.username=KEY\nsasl.password=a\\b#c"), "KEY a\\b#c"),
            (
                c(
                    "# Required\nsasl.mechanism=SCRAM-SHA-256\nsasl.username = a\nsasl.password = b\nsession.timeout.ms=45000",
                ),
                "a b",
            ),
            (
                c(
                    "sasl.mechanisms=OAUTHBEARER\nenable.sasl.oauthbearer.unsecure.jwt=true\nsasl.oauthbearer.config=principal=me extension_a=b",
                ),
                " {sub:me} a=b",
            ),
            (
                c(
                    "sasl.mechanisms=OAUTHBEARER\nenable.sasl.oauthbearer.unsecure.jwt=true\nsasl.oauthbearer.config=principalClaimName=azp principal=me scope=a,b",
                ),
                " {azp:me,scope:[a,b]}",
            ),
            (
                c(
                    "sasl.mechanisms=OAUTHBEARER\nsasl.oauthbearer.method=oidc\nsasl.oauthbearer.extensions=logicalCluster=lkc-1, pool=p",
                ) + &from_file,
                " from.a.file logicalCluster=lkc-1 pool=p",
            ),
            (
                c("sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.method=OIDC") + &from_file.replace("file://", "file:"),
                " from.a.file",
            ),
        ] {
            let options = read(&text).unwrap_or_else(|error| panic!("{text}: {error}"));
            let Login { user, secret, extensions, .. } = options.login.unwrap();
            let secret = match tokens::claims(&secret) {
                Some(mut claims) => {
                    claims.retain(|name, _| !["iat", "exp"].contains(&name.as_str()));
                    claims.sort_keys();
                    serde_json::Value::from(claims).to_string().replace('"', "")
                }
                None => secret,
            };
            let login = extensions
                .iter()
                .fold(format!("{user} {secret}"), |text, (name, value)| format!("{text} {name}={value}"));
            assert_eq!(login, due, "{text}");
        }
    }

    /// The mechanism, user, secret, extensions and certificates of a file. `DIR` in it is a folder with some files.
    fn summary(text: &str, options: &[&str]) -> String {
        let folder = tempfile::tempdir().unwrap();
        let files = [("ca.pem", "CA"), ("my.cert", "CERT"), ("my.key", "KEY"), ("plain.txt", "username=u\npassword=p")];
        for (name, content) in files {
            std::fs::write(folder.path().join(name), content).unwrap();
        }
        let text = text.replace("DIR", folder.path().to_str().unwrap());
        let options = with(&text, options).unwrap_or_else(|error| panic!("{text}: {error}"));
        let mut words = vec![if options.tls { "tls" } else { "plain" }.to_owned()];
        words.extend(options.any_name.then(|| "any-name".to_owned()));
        if let Some(Login { mechanism, user, secret, extensions, .. }) = options.login {
            let subject = tokens::claims(&secret).map(|claims| format!("sub={}", claims["sub"].as_str().unwrap()));
            words.extend([mechanism, user, subject.unwrap_or(secret)]);
            words.extend(extensions.iter().map(|(name, value)| format!("{name}={value}")));
        }
        let pems = options.ca.into_iter().chain(options.identity.into_iter().flat_map(<[Pem; 2]>::from));
        words.extend(pems.map(|pem| String::from_utf8(pem.text).unwrap().replace("-----", "").replace('\n', "|")));
        words.retain(|word| !word.is_empty());
        words.join(" ")
    }

    const MODULES: &str = "org.apache.kafka.common.security";

    /// Each file has the layout of a published one, with values of our own.
    #[test]
    fn files_of_vendors_and_programs_give_their_login() {
        let start = |mechanism: &str| format!("security.protocol=SASL_SSL\nsasl.mechanism={mechanism}\n");
        let plain = |options: &str| format!("sasl.jaas.config={MODULES}.plain.PlainLoginModule required {options};\n");
        let scram = format!("sasl.jaas.config={MODULES}.scram.ScramLoginModule required \\\n");
        let bearer = format!("{MODULES}.oauthbearer.OAuthBearerLoginModule");
        let inline = |gap: &str| {
            let pem = |kind| format!("-----BEGIN {kind}-----{gap}YQ=={gap}-----END {kind}-----");
            let (certificate, key) = (pem("CERTIFICATE"), pem("PRIVATE KEY"));
            format!(
                "security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.certificate.chain={certificate}\n\
                 ssl.keystore.key={key}\nssl.truststore.type=PEM\nssl.truststore.certificates={certificate}\n"
            )
        };
        let pems = "tls BEGIN CERTIFICATE|YQ==|END CERTIFICATE| BEGIN CERTIFICATE|YQ==|END CERTIFICATE| \
                    BEGIN PRIVATE KEY|YQ==|END PRIVATE KEY|";
        let hub = plain(r#"username="$ConnectionString" password="Endpoint=sb://a/;Key=b=""#);
        let files = [
            (
                "Confluent Cloud, for librdkafka",
                "# Required\nbootstrap.servers=a:1\nsecurity.protocol=SASL_SSL\nsasl.mechanisms=PLAIN\nsasl.username=KEY\n\
                 sasl.password=a/b+c\n\n# Advised\nsession.timeout.ms=45000\n"
                    .to_owned(),
                "tls PLAIN KEY a/b+c",
            ),
            (
                "Confluent for Kubernetes",
                start("PLAIN")
                    + &plain(r#"username="${file:DIR/plain.txt:username}" password="${file:DIR/plain.txt:password}""#)
                    + "config.providers=file\n\
                       config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
                "tls PLAIN u p",
            ),
            ("Azure Event Hubs", start("PLAIN") + &hub, "tls PLAIN $ConnectionString Endpoint=sb://a/;Key=b="),
            (
                "Azure Event Hubs, in Databricks",
                start("PLAIN") + &hub.replace("=org.", "=kafkashaded.org."),
                "tls PLAIN $ConnectionString Endpoint=sb://a/;Key=b=",
            ),
            (
                "OCI Streaming",
                start("PLAIN") + &plain(r#"username="tenancy/domain/me/ocid1.streampool.oc1." password="p""#) + "#retries",
                "tls PLAIN tenancy/domain/me/ocid1.streampool.oc1. p",
            ),
            (
                "IBM Event Streams",
                plain(r#"username="token" password="p""#)
                    + &start("PLAIN")
                    + "ssl.protocol=TLSv1.2\nssl.enabled.protocols=TLSv1.2\nssl.endpoint.identification.algorithm=HTTPS",
                "tls PLAIN token p",
            ),
            (
                "IBM Event Streams, for a Connect worker",
                (start("PLAIN") + "ssl.endpoint.identification.algorithm=\n" + &plain(r#"username="token" password="p""#))
                    .replace('\n', "\n\t ")
                    + "\n\tconsumer.security.protocol=SASL_SSL\n\t consumer."
                    + &plain(r#"username="other" password="q""#),
                "tls any-name PLAIN token p",
            ),
            ("Upstash", start("SCRAM-SHA-256") + &scram + "  username=\"dQ\" \\\n  password=\"cA==\";", "tls SCRAM-SHA-256 dQ cA=="),
            (
                "Kafka's docs, a delegation token",
                start("SCRAM-SHA-256") + &scram + "    username=\"id\" \\\n    password=\"a+b/c==\" \\\n    tokenauth=\"true\";",
                "tls SCRAM-SHA-256 id a+b/c== tokenauth=true",
            ),
            (
                "Kafka's docs, an unsecured token",
                format!("sasl.jaas.config={bearer} required \\\n    unsecuredLoginStringClaim_sub=\"me\";\n") + &start("OAUTHBEARER"),
                "tls OAUTHBEARER sub=me",
            ),
            (
                "a line break before the module and before the flag",
                start("OAUTHBEARER") + &format!("sasl.jaas.config=\\\n  {bearer} \\\n   required unsecuredLoginStringClaim_sub=\"Me\";"),
                "tls OAUTHBEARER sub=Me",
            ),
            (
                "Aiven, kcat with a certificate",
                "security.protocol=ssl\nssl.key.location=DIR/my.key\nssl.certificate.location=DIR/my.cert\nssl.ca.location=DIR/ca.pem".into(),
                "tls CA CERT KEY",
            ),
            (
                "Aiven, kcat with a password",
                "ssl.ca.location=DIR/ca.pem\nsecurity.protocol=SASL_SSL\nsasl.mechanisms=SCRAM-SHA-256\nsasl.username=u\nsasl.password=p".into(),
                "tls SCRAM-SHA-256 u p CA",
            ),
            ("kcat's two escapes", start("PLAIN") + "sasl.username=a\\:b\nsasl.password=c\\d\\=", "tls PLAIN a:b c\\d="),
            (
                "kcat, an unsecured token",
                "security.protocol=sasl_plaintext\nsasl.mechanisms=OAUTHBEARER\nenable.sasl.oauthbearer.unsecure.jwt=true\n\
                 sasl.oauthbearer.config=principal=me"
                    .into(),
                "plain OAUTHBEARER sub=me",
            ),
            (
                "spaces after the equals signs",
                start("OAUTHBEARER")
                    + "sasl.oauthbearer.token.endpoint.url=file:DIR/my.key\n"
                    + &format!("sasl.jaas.config={bearer} required extension_a= \"b\" extension_c=   \"d\";"),
                "tls OAUTHBEARER KEY a=b c=d",
            ),
            ("PEM with escaped line breaks", inline("\\n"), pems),
            ("PEM on continued lines", inline(" \\\n"), pems),
            ("Conduktor, PEM with spaces", inline(" "), pems),
        ];
        for (source, text, due) in files {
            assert_eq!(summary(&text, &[]), due, "{source}");
        }
        // The suite cannot run the login classes of Google and Amazon.
        let google = start("OAUTHBEARER")
            + &format!("sasl.login.callback.handler.class=a.Gcp\nsasl.jaas.config={bearer} required;");
        assert_eq!(summary(&google.replace('=', " = "), &["--password-file", "FILE"]), "tls OAUTHBEARER given");
        let amazon = start("AWS_MSK_IAM") + "sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;";
        assert!(read(&amazon).err().unwrap().to_string().contains("AWS_MSK_IAM, but the suite supports only"));
    }

    #[test]
    fn only_an_empty_algorithm_or_none_turns_off_the_check_of_the_name() {
        let any_name = |more: &str| read(&format!("security.protocol=SSL\n{more}")).unwrap().any_name;
        let of = |value| any_name(&format!("{CHECKS_NAME}={value}"));
        assert_eq!([any_name(""), of("https"), of(""), of("none")], [false, false, true, true]);
    }

    #[test]
    fn a_properties_file_says_how_to_log_in() {
        let text = "security.protocol=SASL_SSL\nsasl.mechanism = SCRAM-SHA-512\nssl.truststore.type=PEM\n\
                    ssl.truststore.certificates=-----BEGIN A----- YQ== -----END A-----\n\
                    sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule \\\n\
                    \x20 required username=\"al ice\" password=\"p\\\\\"w=;\";\n";
        let options = read(text).unwrap();
        let login = options.login.unwrap();
        assert_eq!(
            (options.tls, &*options.ca.unwrap().text),
            (true, &b"-----BEGIN A-----\nYQ==\n-----END A-----\n"[..])
        );
        assert_eq!((&*login.mechanism, &*login.user, &*login.secret), ("SCRAM-SHA-512", "al ice", "p\"w=;"));
        assert!(!read("group.id=a").unwrap().tls);
    }

    #[test]
    fn what_a_properties_file_cannot_give_is_an_error_that_says_what_to_do() {
        for (text, says) in [
            ("security.protocol=SASL", "does not exist"),
            ("Security.Protocol=SSL", "lower case"),
            ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism is missing"),
            ("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN", "needs --user"),
            ("security.protocol=SSL\nssl.key.location=a.key", "only together"),
            ("security.protocol=SSL\nssl.truststore.location=a.pem", "ssl.truststore.type=PEM"),
            ("security.protocol=SSL\nssl.keystore.location=a.p12", "ssl.keystore.password is missing"),
        ] {
            let what = read(text).err().unwrap().to_string();
            assert!(what.contains(says), "{text}: {what}");
        }
    }
}
