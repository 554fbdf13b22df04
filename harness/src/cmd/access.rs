//! Connection options for a broker, from the command line or from a Kafka client properties file.

use super::keystore::Stores;
use super::{Exit, Failure};
use crate::brokers::live::{MECHANISMS, Options, Pem};
use crate::files;
use crate::peer::Login;
use std::collections::HashMap;
use std::io::ErrorKind;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::{Path, PathBuf};

/// The sources of a password: an environment variable, and the option that names a password file.
const PASSWORD: [&str; 2] = ["KAFKA_CONFORM_PASSWORD", "--password-file"];
const GUEST_PASSWORD: [&str; 2] = ["KAFKA_CONFORM_GUEST_PASSWORD", "--guest-password-file"];

/// Options for connecting to a broker.
#[derive(clap::Args)]
pub struct AccessArgs {
    /// Read TLS and SASL settings from a Kafka client properties file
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
    /// The private key for --cert (PEM)
    #[arg(long, value_name = "FILE", requires = "cert")]
    key: Option<PathBuf>,
    /// Log in with this SASL mechanism. The password or token is read from --password-file, from
    /// KAFKA_CONFORM_PASSWORD, or from a prompt
    #[arg(long, value_name = "MECHANISM", ignore_case = true,
          value_parser = clap::builder::PossibleValuesParser::new(MECHANISMS))]
    sasl: Option<String>,
    /// The user to log in as
    #[arg(long, value_name = "NAME", requires = "sasl")]
    user: Option<String>,
    /// A file whose first line is the password
    #[arg(long, value_name = "FILE", requires = "sasl")]
    password_file: Option<PathBuf>,
    /// A second user for the cases that test access rights. It logs in with the same mechanism and must have no ACLs.
    /// The password is read from --guest-password-file, from KAFKA_CONFORM_GUEST_PASSWORD, or from a prompt
    #[arg(long, value_name = "NAME")]
    guest: Option<String>,
    /// A file whose first line is the guest's password
    #[arg(long, value_name = "FILE", requires = "guest")]
    guest_password_file: Option<PathBuf>,
}

impl AccessArgs {
    /// Builds the connection options. Any error is a usage error.
    pub fn options(&self) -> Result<Options, String> {
        let mut options = match &self.config {
            Some(path) => {
                let stores = [self.ca.is_none(), self.cert.is_none()];
                of_properties(path, stores).map_err(|what| format!("--config {}: {what}", path.display()))?
            }
            None => Options::default(),
        };
        options.tls |= self.tls;
        if !options.tls && (self.ca.is_some() || self.cert.is_some()) {
            return Err("--ca and --cert need a TLS connection: add --tls".to_owned());
        }
        let read = |path: &Option<PathBuf>| path.as_deref().map(Pem::read).transpose();
        options.ca = read(&self.ca)?.or(options.ca);
        options.identity = read(&self.cert)?.zip(read(&self.key)?).or(options.identity);
        if let Some(mechanism) = &self.sasl {
            let mechanism = mechanism.to_uppercase();
            let user = self.user.clone().unwrap_or_default();
            if user.is_empty() && mechanism != "OAUTHBEARER" {
                return Err(format!("--sasl {mechanism} needs --user NAME"));
            }
            let secret = secret(self.password_file.as_deref(), PASSWORD, &mechanism, &user)?;
            options.login = Some(Login { secret, mechanism, user });
        }
        if let Some(user) = &self.guest {
            let login = options.login.as_ref().ok_or("--guest needs a SASL login: add --sasl MECHANISM")?;
            let secret = secret(self.guest_password_file.as_deref(), GUEST_PASSWORD, &login.mechanism, user)?;
            options.guest = Some(Login { mechanism: login.mechanism.clone(), user: user.clone(), secret });
        }
        Ok(options)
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
            ("--guest", self.guest.clone()),
            ("--guest-password-file", path(&self.guest_password_file)),
        ];
        let given =
            given.into_iter().filter_map(|(name, value)| Some(format!("{name} {}", shell_words::quote(&value?))));
        self.tls.then(|| "--tls".to_owned()).into_iter().chain(given).collect()
    }
}

/// Reads a password. It is never passed as an argument, because every user on the machine can see arguments.
fn secret(file: Option<&Path>, [variable, option]: [&str; 2], mechanism: &str, user: &str) -> Result<String, String> {
    let secret = match (file, std::env::var(variable)) {
        (Some(path), _) => {
            let text = files::read_text(path).map_err(|error| format!("{}: {error}", path.display()))?;
            text.lines().next().unwrap_or_default().to_owned()
        }
        (None, Ok(secret)) => secret,
        (None, Err(_)) => {
            let what = if mechanism == "OAUTHBEARER" { "Token" } else { "Password" };
            let of = if user.is_empty() { String::new() } else { format!(" for {user}") };
            rpassword::prompt_password(format!("{what}{of}: "))
                .map_err(|_| format!("no password{of}: set {variable}, or pass a password file with {option}"))?
        }
    };
    if secret.is_empty() { Err(format!("the password for {user} is empty")) } else { Ok(secret) }
}

/// Resolves `HOST:PORT`. Returns the host name and all its addresses.
pub fn resolved(address: &str) -> Result<(String, Vec<SocketAddr>), Failure> {
    let unresolved = |what: String| Failure { exit: Exit::Environment, error: anyhow::anyhow!("{address}: {what}") };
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

/// Reads the connection settings from a client properties file. `stores` selects whether to use its truststore and its
/// keystore.
fn of_properties(path: &Path, stores: [bool; 2]) -> Result<Options, String> {
    let text = files::read(path, files::TEXT_LIMIT).map_err(|error| error.to_string())?;
    let properties = jprop::parse_utf8_to_map(&mut &text[..]).map_err(|error| error.to_string())?;
    let get = |name: &str| properties.get(name).map(String::as_str).filter(|value| !value.is_empty());
    let protocol = get("security.protocol").unwrap_or("PLAINTEXT").to_uppercase();
    if !["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&protocol.as_str()) {
        return Err(format!("security.protocol is {protocol}, which does not exist"));
    }
    let tls = protocol.ends_with("SSL");
    let login = if protocol.starts_with("SASL") { Some(login_of(&properties)?) } else { None };
    if !tls {
        return Ok(Options { login, ..Options::default() });
    }
    if properties.get("ssl.endpoint.identification.algorithm").is_some_and(String::is_empty) {
        return Err(
            "the suite always verifies the broker's name: remove ssl.endpoint.identification.algorithm".to_owned()
        );
    }
    let ca = if stores[0] { Stores(&properties).authorities()? } else { None };
    let identity = if stores[1] { Stores(&properties).identity()? } else { None };
    Ok(Options { tls, ca, identity, login, guest: None })
}

fn login_of(properties: &HashMap<String, String>) -> Result<Login, String> {
    let mechanism = properties.get("sasl.mechanism").map_or("GSSAPI", String::as_str).to_uppercase();
    if !MECHANISMS.contains(&mechanism.as_str()) {
        return Err(format!("sasl.mechanism is {mechanism}, but the suite supports only {}", MECHANISMS.join(", ")));
    }
    let jaas = properties.get("sasl.jaas.config").ok_or("sasl.jaas.config is missing")?;
    let option = |name: &str| jaas_option(jaas, name);
    let secret = match mechanism.as_str() {
        "OAUTHBEARER" => std::env::var(PASSWORD[0]).map_err(|_| format!("set {} to the token", PASSWORD[0]))?,
        _ => option("password").ok_or("sasl.jaas.config has no password")?,
    };
    Ok(Login { mechanism, user: option("username").unwrap_or_default(), secret })
}

/// The value of `name="value"` in a JAAS entry; a backslash escapes the character after it.
fn jaas_option(jaas: &str, name: &str) -> Option<String> {
    let mut rest = jaas;
    loop {
        let (before, after) = rest.split_once('"')?;
        let (mut value, mut characters) = (String::new(), after.chars());
        loop {
            match characters.next()? {
                '"' => break,
                '\\' => value.push(characters.next()?),
                character => value.push(character),
            }
        }
        let given = before.trim_end().strip_suffix('=')?.trim_end();
        if given.rsplit(char::is_whitespace).next() == Some(name) {
            return Some(value);
        }
        rest = characters.as_str();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Options, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("client.properties");
        std::fs::write(&path, text).unwrap();
        of_properties(&path, [true; 2])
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
            ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism is GSSAPI"),
            ("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN", "sasl.jaas.config is missing"),
            ("security.protocol=SSL\nssl.endpoint.identification.algorithm=", "always verifies"),
            ("security.protocol=SSL\nssl.truststore.location=a.pem", "ssl.truststore.type=PEM"),
            ("security.protocol=SSL\nssl.keystore.location=a.p12", "ssl.keystore.password is missing"),
        ] {
            let what = read(text).err().unwrap();
            assert!(what.contains(says), "{text}: {what}");
        }
    }
}
