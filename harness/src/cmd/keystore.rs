//! Reads the truststore and the keystore of a Kafka client properties file.
//!
//! Java's `keytool` converts JKS and PKCS12 stores, because it reads every variant that Kafka's own tools read.

use anyhow::{Context as _, anyhow, bail};
use brokers::run::Pem;
use std::collections::HashMap;
use std::path::Path;
use std::process::Command;

/// The settings of a client properties file.
pub struct Stores<'p>(pub &'p HashMap<String, String>);

impl Stores<'_> {
    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns a PEM text that stands in the file itself, where spaces may replace its line breaks (KIP-651).
    fn inline(&self, name: &str) -> Option<Pem> {
        let line = |(number, part): (usize, &str)| match number % 2 {
            0 => part.split_whitespace().map(|word| format!("{word}\n")).collect(),
            _ => format!("-----{part}-----\n"),
        };
        let text: String = self.get(name)?.split("-----").enumerate().map(line).collect();
        Some(Pem { source: name.to_owned(), text: text.into() })
    }

    /// Reads the file of `store`. `convert` returns the PEM text of a Java store.
    fn file(&self, store: &str, convert: impl Fn(&str) -> anyhow::Result<Vec<u8>>) -> anyhow::Result<Option<Pem>> {
        let Some(path) = self.get(&format!("{store}.location")) else { return Ok(None) };
        if self.get(&format!("{store}.type")).is_some_and(|kind| kind.eq_ignore_ascii_case("PEM")) {
            return Pem::read(Path::new(path)).map(Some).map_err(anyhow::Error::msg);
        }
        if path.ends_with(".pem") {
            bail!("{path} is a PEM file: set {store}.type=PEM");
        }
        Ok(Some(Pem { source: path.to_owned(), text: convert(path).map_err(|what| anyhow!("{path}: {what}"))? }))
    }

    /// The trusted certificates, if the file names any.
    pub fn authorities(&self) -> Result<Option<Pem>, String> {
        if let Some(inline) = self.inline("ssl.truststore.certificates") {
            return Ok(Some(inline));
        }
        // With `probe`, librdkafka looks for the system's certificates.
        if let Some(path) = self.get("ssl.ca.location").filter(|path| *path != "probe") {
            let Ok(folder) = std::fs::read_dir(path) else { return Pem::read(Path::new(path)).map(Some) };
            let files = folder
                .flatten()
                .filter(|entry| entry.path().is_file())
                .filter_map(|entry| Pem::read(&entry.path()).ok());
            return Ok(Some(Pem {
                source: path.to_owned(),
                text: files.map(|file| file.text).collect::<Vec<_>>().join(&b'\n'),
            }));
        }
        self.file("ssl.truststore", |path| {
            let mut list = Command::new("keytool");
            list.args(["-list", "-rfc", "-keystore", path]);
            // Passwords go through the environment, because every user on the machine can see arguments.
            if let Some(password) = self.get("ssl.truststore.password") {
                list.args(["-storepass:env", "STORE"]).env("STORE", password);
            }
            output(&mut list).map_err(|what| anyhow!("{what}. Alternatively, pass a PEM file with --ca"))
        })
        .map_err(|error| error.to_string())
    }

    /// The client's certificate chain and key, if the file names them.
    pub fn identity(&self) -> Result<Option<(Pem, Pem)>, String> {
        let part = |inline: &str, file: &str| {
            self.inline(inline).map(Ok).or_else(|| Some(Pem::read(Path::new(self.get(file)?)))).transpose()
        };
        let has_one = |keys: [&str; 2]| keys.iter().any(|key| self.get(key).is_some());
        let [chain, key] =
            [["ssl.keystore.certificate.chain", "ssl.certificate.location"], ["ssl.keystore.key", "ssl.key.location"]];
        if has_one(chain) != has_one(key) {
            return Err("a client certificate and its key work only together: set both".to_owned());
        }
        if let Some(both) = part(chain[0], chain[1])?.zip(part(key[0], key[1])?) {
            return Ok(Some(both));
        }
        let both = self
            .file("ssl.keystore", |path| {
                self.export_key(path)
                    .map_err(|what| anyhow!("{what}. Alternatively, pass PEM files with --cert and --key"))
            })
            .map_err(|error| error.to_string())?;
        Ok(both.clone().zip(both))
    }

    /// Decrypts a PEM key with OpenSSL, if it is encrypted. The plain key is never on disk.
    pub fn decrypted(&self, key: Pem) -> Result<Pem, String> {
        const VARIABLE: &str = "KAFKA_CONFORM_KEY_PASSWORD";
        let text = String::from_utf8_lossy(&key.text);
        if !text.contains("BEGIN ENCRYPTED") && !text.contains("4,ENCRYPTED") {
            return Ok(key);
        }
        let decrypt = || {
            let password = std::env::var(VARIABLE).ok().or_else(|| self.get("ssl.key.password").map(str::to_owned));
            let password = password.ok_or(format!("the key is encrypted: set {VARIABLE}, or ssl.key.password"))?;
            let copy = tempfile::NamedTempFile::new().and_then(|copy| std::fs::write(&copy, &key.text).map(|()| copy));
            let copy = copy.map_err(|error| error.to_string())?;
            let plain = output(
                Command::new("openssl")
                    .args(["pkey", "-passin", "env:KEY", "-in"])
                    .arg(copy.path())
                    .env("KEY", password),
            );
            plain.map_err(|_| {
                "OpenSSL cannot decrypt the key: check the password, and that openssl is installed".to_owned()
            })
        };
        let text = decrypt().map_err(|what| format!("{}: {what}", key.source))?;
        Ok(Pem { text, ..key })
    }

    /// `keytool` cannot print a key, so OpenSSL reads a PKCS12 copy. The key is never on disk without its password.
    fn export_key(&self, path: &str) -> anyhow::Result<Vec<u8>> {
        let password = self.get("ssl.keystore.password").context("ssl.keystore.password is missing")?;
        let keytool = || {
            let mut keytool = Command::new("keytool");
            keytool.env("STORE", password).env("KEY", self.get("ssl.key.password").unwrap_or(password));
            keytool
        };
        let entries = output(keytool().args(["-list", "-storepass:env", "STORE", "-keystore", path]))?;
        let entries = String::from_utf8_lossy(&entries);
        let key = entries.lines().find(|entry| entry.contains("PrivateKeyEntry"));
        let (alias, _) = key.and_then(|entry| entry.split_once(", ")).context("the keystore has no private key")?;
        let folder = tempfile::tempdir()?;
        let copy = folder.path().join("copy.p12");
        let options = "-importkeystore -noprompt -srcstorepass:env STORE -srckeypass:env KEY -deststoretype PKCS12 \
                       -deststorepass:env STORE -destkeypass:env STORE -destkeystore";
        output(keytool().args(options.split(' ')).arg(&copy).args(["-srckeystore", path, "-srcalias", alias]))?;
        let options = ["pkcs12", "-nodes", "-passin", "env:STORE", "-in"];
        output(Command::new("openssl").args(options).arg(copy).env("STORE", password))
    }
}

/// Runs a tool and returns its stdout. An error has the last line of its output.
fn output(command: &mut Command) -> anyhow::Result<Vec<u8>> {
    let tool = command.get_program().to_string_lossy().into_owned();
    let output =
        command.output().map_err(|error| anyhow!("a Java keystore needs {tool}, which did not start: {error}"))?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    let text = [output.stderr, output.stdout].concat();
    Err(anyhow!("{tool} failed: {}", String::from_utf8_lossy(&text).trim().lines().last().unwrap_or_default()))
}
