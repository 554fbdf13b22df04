//! What the settings of a client's properties file mean.

use super::foreign::Lines;
use super::properties::{self, Setting};
use super::{damage, providers};
use anyhow::{Context as _, anyhow, bail};
use base::files;
use brokers::run::{MECHANISMS, Options};
use std::collections::{BTreeMap, HashMap};
use std::path::Path;

/// The keys for TLS and SASL that the suite follows. All keys of a truststore or a keystore count too.
const FOLLOWED: [&str; 10] = [
    "sasl.mechanism",
    JAAS,
    "sasl.username",
    "sasl.password",
    "ssl.ca.location",
    "ssl.certificate.location",
    "ssl.key.location",
    "ssl.key.password",
    CHECKS_NAME,
    CHECKS_CERTIFICATE,
];
const JAAS: &str = "sasl.jaas.config";
pub const CHECKS_CERTIFICATE: &str = "enable.ssl.certificate.verification";
pub const CHECKS_NAME: &str = "ssl.endpoint.identification.algorithm";
/// The start of the JAAS options for an unsecured token.
pub const UNSECURED: &str = "unsecuredLogin";

/// The way to a login that needs a vendor's code.
pub const USE_A_COMMAND: &str =
    "For a cloud's own login, such as AWS IAM, add --token-command with a command that prints an OAUTHBEARER token";

/// The settings of `--config`, or none.
#[derive(Default)]
pub struct Config {
    pub settings: HashMap<String, String>,
    /// The options of `sasl.jaas.config`.
    pub jaas: HashMap<String, String>,
    pub(super) lines: Lines,
    /// The settings as the file has them, before a provider has filled in its secrets.
    written: Vec<Setting>,
}

impl Config {
    pub fn read(path: &Path) -> anyhow::Result<Config> {
        let content = files::read_text(path)?;
        let written = properties::in_order(&content)?;
        damage::check(&written)?;
        let mut settings = properties::by_key(&written);
        providers::fill(&mut settings)?;
        let line = written.iter().rfind(|setting| setting.key == JAAS).map_or(0, |setting| setting.line);
        let mut jaas = properties::jaas_options(settings.get(JAAS).map_or("", String::as_str))
            .map_err(|why| anyhow!("line {line}: {JAAS} {why}"))?;
        jaas.extend(unsecured_options(&settings));
        // Clients ignore such a key, and the suite would then connect without the security that the user meant.
        if let Some(key) =
            settings.keys().find(|key| *key != "security.protocol" && key.eq_ignore_ascii_case("security.protocol"))
        {
            bail!("write {key} in lower case");
        }
        let config = Config { settings, jaas, lines: Lines::of(&content), written };
        match config.protocol().as_str() {
            "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL" => Ok(config),
            _ => Err(anyhow!("{}, which does not exist", config.quoted("security.protocol"))),
        }
    }

    fn quoted(&self, key: &str) -> String {
        self.written.iter().rfind(|setting| setting.key == key).map_or_else(|| key.to_owned(), damage::quoted)
    }

    /// Words an error about a file that a setting names.
    pub fn without_paths(&self, error: String) -> anyhow::Error {
        anyhow!(damage::without_paths(&error, &self.written))
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.settings.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub fn has_security_setting(&self) -> bool {
        let is_one = |key: &String| {
            ["security.protocol", "ssl.", "sasl.", CHECKS_CERTIFICATE].iter().any(|start| key.starts_with(start))
        };
        self.settings.keys().any(is_one)
    }

    pub fn protocol(&self) -> String {
        self.get("security.protocol").unwrap_or("PLAINTEXT").to_uppercase()
    }

    /// The user or the password, under the name that Java and librdkafka share.
    pub fn credential(&self, name: &str) -> Option<&str> {
        self.jaas.get(name).map(String::as_str).or_else(|| self.get(&format!("sasl.{name}")))
    }

    /// The SASL mechanism, if the protocol has a login.
    pub fn mechanism(&self) -> anyhow::Result<Option<String>> {
        let (supported, given) = (MECHANISMS.join(", "), self.quoted("sasl.mechanism"));
        match self.get("sasl.mechanism").map(str::to_uppercase) {
            _ if !self.protocol().starts_with("SASL") => Ok(None),
            Some(mechanism) if MECHANISMS.contains(&mechanism.as_str()) => Ok(Some(mechanism)),
            Some(mechanism) if mechanism == "GSSAPI" => {
                Err(anyhow!("{given}, but the suite supports only {supported}"))
            }
            Some(_) => Err(anyhow!("{given}, but the suite supports only {supported}. {USE_A_COMMAND}")),
            None => Err(anyhow!("sasl.mechanism is missing, which means GSSAPI; the suite supports only {supported}")),
        }
    }

    /// The setting with which the client gets its token from code that the suite cannot run, if there is one.
    pub fn token_plugin(&self) -> Option<&'static str> {
        const KEYS: [&str; 4] = [
            "sasl.login.callback.handler.class",
            "sasl.client.callback.handler.class",
            "sasl.login.class",
            "sasl.oauthbearer.metadata.authentication.type",
        ];
        KEYS.into_iter().find(|key| self.get(key).is_some())
    }

    /// The SASL extensions of a mechanism.
    pub fn extensions(&self, mechanism: &str) -> anyhow::Result<BTreeMap<String, String>> {
        let of_jaas = self.jaas.iter().filter_map(|(name, value)| Some((extension(name, mechanism)?, value.as_str())));
        let listed = self.get("sasl.oauthbearer.extensions").filter(|_| mechanism == "OAUTHBEARER");
        let listed =
            listed.into_iter().flat_map(|list| list.split(',')).map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let check = |(name, value): (&str, &str)| {
            let (name, value) = (name.trim(), value.trim());
            let is_valid =
                !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphabetic()) && !value.is_empty();
            is_valid
                .then(|| (name.to_owned(), value.to_owned()))
                .context("each SASL extension needs a name of letters, and a value")
        };
        of_jaas.chain(listed).map(check).collect()
    }

    /// The keys about security that have no effect on a connection with these options. `for_token` holds for those
    /// that say how to get a token.
    pub fn ignored(&self, options: &Options, for_token: &dyn Fn(&str) -> bool) -> Vec<&str> {
        let mechanism = options.login.as_ref().map_or("", |login| &login.mechanism);
        let is_of_token =
            |key: &str| options.login.as_ref().is_some_and(|login| login.renew.is_some()) && for_token(key);
        let is_followed = |key: &str| {
            let is_used = if key.contains("sasl.") { options.login.is_some() } else { options.tls };
            let is_of_store = key.starts_with("ssl.truststore.") || key.starts_with("ssl.keystore.");
            let is_of_extensions = key == "sasl.oauthbearer.extensions" && mechanism == "OAUTHBEARER";
            is_used && (FOLLOWED.contains(&key) || is_of_store || is_of_extensions || is_of_token(key))
        };
        let is_about_security = |key: &&String| {
            let dotted = key.to_lowercase().replace(['_', '-'], ".");
            *key != "security.protocol"
                && !key.contains(['+', '/', '"', '\''])
                && ["ssl.", "sasl.", "oauth.", "security.protocol"].iter().any(|word| dotted.contains(word))
        };
        let keys = self.settings.keys().filter(is_about_security).filter(|key| !is_followed(key));
        let is_credential =
            |name: &str| ["username", "password"].contains(&name) || extension(name, mechanism).is_some();
        // Any other name may be a part of a password that lacks its quotes.
        let is_known = |name: &str| {
            ["oauth.", "ssl.", "extension_", "user_", "client", UNSECURED].iter().any(|start| name.starts_with(start))
                || ["tokenauth", "scope", "serviceName"].contains(&name)
        };
        let of_jaas = self.jaas.keys().map(String::as_str).filter(|name| !is_credential(name) && !is_of_token(name));
        let of_jaas = of_jaas.map(|name| if is_known(name) { name } else { "an unknown option of sasl.jaas.config" });
        let mut ignored: Vec<&str> = keys.map(String::as_str).chain(of_jaas).collect();
        ignored.sort_unstable();
        ignored.dedup();
        ignored
    }
}

/// Translates librdkafka's settings for an unsecured token into Java's JAAS options.
fn unsecured_options(settings: &HashMap<String, String>) -> Vec<(String, String)> {
    let text = settings
        .get("sasl.oauthbearer.config")
        .filter(|_| settings.contains_key("enable.sasl.oauthbearer.unsecure.jwt"));
    let pairs: HashMap<&str, &str> =
        text.into_iter().flat_map(|text| text.split_whitespace()).filter_map(|pair| pair.split_once('=')).collect();
    let named = |name: &str, default| pairs.get(name).copied().unwrap_or(default);
    let option = |(name, value): (&&str, &&str)| match *name {
        "principal" => {
            Some((format!("{UNSECURED}StringClaim_{}", named("principalClaimName", "sub")), (*value).to_owned()))
        }
        "scope" => Some((format!("{UNSECURED}ListClaim_{}", named("scopeClaimName", "scope")), format!(",{value}"))),
        "lifeSeconds" => Some((format!("{UNSECURED}LifetimeSeconds"), (*value).to_owned())),
        "principalClaimName" | "scopeClaimName" => None,
        _ => Some(((*name).to_owned(), (*value).to_owned())),
    };
    pairs.iter().filter_map(option).collect()
}

/// The name of the SASL extension that a JAAS option sets, if it sets one.
fn extension<'o>(option: &'o str, mechanism: &str) -> Option<&'o str> {
    const PREFIXES: [&str; 3] = ["extension_", "unsecuredLoginExtension_", "oauth.sasl.extension."];
    match mechanism {
        "OAUTHBEARER" => PREFIXES.iter().find_map(|prefix| option.strip_prefix(prefix)),
        _ => (mechanism.starts_with("SCRAM-") && option == "tokenauth").then_some(option),
    }
}
