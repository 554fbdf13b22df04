//! Fills in the references to secrets in a Java client's file, such as `${env:PASSWORD}` (KIP-421).

use super::damage::first_word;
use super::properties;
use anyhow::{Context as _, anyhow, ensure};
use base::files;
use std::collections::HashMap;
use std::path::Path;

/// Replaces each `${PROVIDER:[PATH:]KEY}` in the settings about security. As in Java, only the providers in
/// `config.providers` count, and other text stays.
pub fn fill(settings: &mut HashMap<String, String>) -> anyhow::Result<()> {
    let names = settings.get("config.providers").into_iter().flat_map(|names| names.split(',')).map(str::trim);
    let class = |name| settings.get(&format!("config.providers.{name}.class")).cloned().unwrap_or_default();
    let classes: HashMap<String, String> = names.map(|name| (name.to_owned(), class(name))).collect();
    let is_about_security = |key: &str| ["security.", "ssl.", "sasl."].iter().any(|start| key.starts_with(start));
    for (key, value) in settings.iter_mut().filter(|(key, _)| is_about_security(key)) {
        let mut parts = value.split("${");
        let mut filled = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let reference = part.split_once('}').and_then(|(reference, rest)| Some((reference.split_once(':')?, rest)));
            filled += &match reference.and_then(|((name, place), rest)| Some((classes.get(name)?, place, rest))) {
                Some((class, place, rest)) => provided(class, place).map_err(|why| anyhow!("{key}: {why}"))? + rest,
                None => format!("${{{part}"),
            };
        }
        *value = filled.trim().to_owned();
    }
    Ok(())
}

fn provided(class: &str, place: &str) -> anyhow::Result<String> {
    let (path, key) = place.split_once(':').unwrap_or(("", place));
    // A reference that lacks its closing brace reaches to the next one, which may be in a password.
    ensure!(!place.contains(['=', '"', '\'']), "a reference to a provider is not closed");
    let unreadable = |error: std::io::Error| anyhow!("{path}: {error}");
    match class.strip_prefix("org.apache.kafka.common.config.provider.") {
        Some("EnvVarConfigProvider") => std::env::var(key).map_err(|_| anyhow!("the variable {key} is not set")),
        Some("DirectoryConfigProvider") => files::read_text(&Path::new(path).join(key)).map_err(unreadable),
        Some("FileConfigProvider") => {
            let content = files::read_text(Path::new(path)).map_err(unreadable)?;
            properties::parse(&content)?.remove(key).with_context(|| format!("{path} has no {key}"))
        }
        _ => Err(anyhow!(
            "the suite cannot run the config provider {:?}: write the value into the file",
            first_word(class)
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_references_to_listed_providers_are_filled_in() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("secrets"), "user=alice").unwrap();
        let filled = |value: &str| {
            let class = |(name, class)| {
                format!("config.providers.{name}.class=org.apache.kafka.common.config.provider.{class}ConfigProvider\n")
            };
            let classes = [("e", "EnvVar"), ("f", "File"), ("d", "Directory")].map(class).concat();
            let value = value.replace("DIR", folder.path().to_str().unwrap());
            let mut settings =
                properties::parse(&format!("config.providers=e, f,d,vault\n{classes}sasl.a={value}")).unwrap();
            fill(&mut settings).map(|()| settings["sasl.a"].clone())
        };
        assert_eq!(filled("<${f:DIR/secrets:user}|${d:DIR:secrets}>").unwrap(), "<alice|user=alice>");
        assert_eq!(filled("${e:PATH}").unwrap(), std::env::var("PATH").unwrap());
        assert_eq!(filled("a${b:c}${d").unwrap(), "a${b:c}${d");
        for (value, why) in
            [("${f:DIR/secrets:none}", "has no none"), ("${e:NOT SET}", "not set"), ("${vault:a:b}", "cannot run")]
        {
            assert!(filled(value).unwrap_err().to_string().contains(why), "{value}");
        }
    }
}
