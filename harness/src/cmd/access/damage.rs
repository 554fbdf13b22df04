//! Finds the damage that a shell or an editor has done to a properties file, and keeps its values out of errors.
//!
//! In a damaged file, any value may hold a password. So an error names the key and the line, and quotes at most one word.

use anyhow::bail;
use show::names_secret;

use super::properties::Setting;

/// Fails if a setting has swallowed the next one, or has lost its end.
pub(super) fn check(settings: &[Setting]) -> anyhow::Result<()> {
    for (index, setting) in settings.iter().enumerate() {
        let Setting { line, last_line, .. } = setting;
        if has_another_setting(setting) {
            bail!(
                "line {line}: the value of {} has further settings in it: put each on a line of its own",
                key_of(setting)
            );
        }
        if settings.get(index + 1).is_some_and(|next| is_continued_by(setting, next)) {
            bail!(
                "line {last_line} lacks its backslash: the value of {} goes on below. Make a backslash the very last \
                 character of each line but the last, with no empty line between, or write the value on one line",
                key_of(setting)
            );
        }
    }
    Ok(())
}

/// The key, unless it is the start of a line that is no setting.
fn key_of(setting: &Setting) -> &str {
    let is_key = setting.key.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
    if is_key && setting.key.contains(['.', '_']) { &setting.key } else { "its first key" }
}

fn is_jaas(key: &str) -> bool {
    key.to_lowercase().contains("jaas")
}

fn has_another_setting(Setting { key, value, .. }: &Setting) -> bool {
    const OF_CONNECTION: [&str; 4] = ["security.protocol", "bootstrap.servers", "sasl.", "ssl."];
    let is_of_connection = |key: &str| OF_CONNECTION.iter().any(|word| key.contains(word));
    // A JAAS entry has options of its own, up to its semicolon.
    let value = if is_jaas(key) { value.rsplit_once(';').map_or("", |(_, after)| after) } else { value };
    let is_free_text =
        !is_of_connection(key) || names_secret(key) || key.ends_with(".config") || key.ends_with(".extensions");
    value.rsplit_once('=').map_or("", |(before, _)| before).split('=').any(|before| {
        let before = before.trim_end();
        let rest = before.trim_end_matches(|letter: char| letter.is_ascii_alphanumeric() || "._".contains(letter));
        let name = &before[rest.len()..];
        let is_apart = rest.ends_with(|last: char| last.is_whitespace() || ",;".contains(last));
        is_of_connection(name) || !is_free_text && is_apart && (name.contains('.') || names_secret(name))
    })
}

/// Whether `next` is no setting, but the rest of a JAAS entry or of a PEM text.
fn is_continued_by(Setting { key, value, .. }: &Setting, next: &Setting) -> bool {
    if key.ends_with("jaas.config") {
        let is_open = !value.contains(';') || value.ends_with(['"', '\'', '\\']);
        let is_option = ["username", "password", "required"].contains(&&*next.key)
            || next.key.ends_with("LoginModule")
            || next.value.starts_with(['"', '\''])
            || next.value.ends_with(';');
        return is_open && is_option && !is_jaas(&next.key);
    }
    let is_pem =
        value.contains("-----BEGIN") && value.matches("-----BEGIN").count() > value.matches("-----END").count();
    is_pem || value.is_empty() && next.key.starts_with("-----BEGIN")
}

/// The start of a value, up to a space or to a sign that may stand before a password.
pub(super) fn first_word(value: &str) -> &str {
    value.split(|letter: char| letter.is_whitespace() || "=:,;&?\"'".contains(letter)).next().unwrap_or_default()
}

/// Names a setting in an error, with the first word of its value.
pub(super) fn quoted(Setting { key, value, line, .. }: &Setting) -> String {
    let bare = value.trim_matches(['"', '\'']);
    let (word, quotes) = (first_word(bare), if bare.len() < value.len() { " in quotes" } else { "" });
    format!("line {line}: {key} is {word}{}{quotes}", if word.len() < bare.len() { "..." } else { "" })
}

/// Replaces each path in an error by its setting. A path may be a key that was pasted in its place.
pub(super) fn without_paths(error: &str, settings: &[Setting]) -> String {
    let is_named = |setting: &&Setting| {
        setting.key.ends_with(".location")
            && [": ", " "].iter().any(|after| error.contains(&(setting.value.clone() + after)))
    };
    let Some(setting) = settings
        .iter()
        .filter(|setting| !setting.value.is_empty())
        .filter(is_named)
        .max_by_key(|setting| setting.value.len())
    else {
        return error.to_owned();
    };
    let (before, after) = error.split_once(&setting.value).unwrap_or_default();
    format!("{before}{}{}", quoted(setting), after.replace(&setting.value, "that file"))
}
