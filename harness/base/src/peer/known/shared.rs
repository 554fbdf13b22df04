//! Lets the wrapper of a library share the library's known deviations, with `same_as = "FOLDER/ID"`.

use std::path::PathBuf;

use toml::{Table, Value};

const SAME_AS: &str = "same_as";
/// The `why` of a shared entry names the library after this.
pub(super) const OF_LIBRARY: &str = " (a bug of ";
/// A wrapper has its own versions, and proves the fault with its own build.
const OWN_KEYS: [&str; 3] = ["id", "version", "proof"];

/// A `same_as` that names no entry.
#[derive(Debug)]
pub(in crate::peer) struct Unresolved {
    /// Its place in the text of the manifest.
    pub offset: usize,
    pub text: String,
}

/// Returns the keys of a manifest, in which each entry with `same_as` has the keys that it does not set itself from the
/// entry that it names. Returns `None` if it shares no entry, or is no TOML.
pub(in crate::peer) fn resolve(text: &str, beside: &[(PathBuf, String)]) -> Result<Option<Table>, Unresolved> {
    // Most manifests share nothing, and are not worth parsing twice.
    if !text.contains(SAME_AS) {
        return Ok(None);
    }
    let Ok(mut manifest) = text.parse::<Table>() else { return Ok(None) };
    let entries = manifest.get_mut("known").and_then(Value::as_array_mut).into_iter().flatten();
    let mut shares = false;
    for entry in entries.filter_map(Value::as_table_mut) {
        let Some(name) = entry.remove(SAME_AS) else { continue };
        let Some(mut keys) = name.as_str().and_then(|name| keys_of(name, beside)) else {
            return Err(Unresolved {
                offset: text.find(&name.to_string()).unwrap_or_default(),
                text: format!(
                    "`{SAME_AS}` is {name}: give the folder of a peer beside this one, a `/`, and the `id` of its entry"
                ),
            });
        };
        keys.extend(std::mem::take(entry));
        *entry = keys;
        shares = true;
    }
    Ok(shares.then_some(manifest))
}

/// The keys that a wrapper takes from the entry with this name.
fn keys_of(name: &str, beside: &[(PathBuf, String)]) -> Option<Table> {
    let (library, id) = name.split_once('/')?;
    let (_, text) = beside.iter().find(|(folder, _)| folder.file_name().is_some_and(|folder| folder == library))?;
    let manifest: Table = text.parse().ok()?;
    let entry = manifest.get("known")?.as_array()?.iter().find(|entry| entry.get("id") == Some(&id.into()))?;
    let mut keys = entry.as_table()?.clone();
    keys.retain(|key, _| !OWN_KEYS.contains(&key));
    if let Some(Value::String(why)) = keys.get_mut("why") {
        *why = format!("{}{OF_LIBRARY}{library}).", why.trim_end_matches('.'));
    }
    Some(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIBRARY: &str = r#"
        [[known]]
        id = "late"
        why = "It is late."
        version = "1"
        cases = ["a"]
        count = 2
        proof = { run = ["library"], shows = "late" }
    "#;

    fn resolved(entry: &str) -> Result<Option<Table>, Unresolved> {
        resolve(&format!("[[known]]\n{entry}"), &[("adapters/library".into(), LIBRARY.to_owned())])
    }

    #[test]
    fn a_wrapper_gets_the_keys_that_it_does_not_set_apart_from_the_version_and_the_proof() {
        let expected = r#"known = [{ why = "It is late (a bug of library).", cases = ["a"], count = 3 }]"#;
        assert_eq!(resolved("same_as = 'library/late'\ncount = 3").unwrap(), expected.parse().ok());
        assert_eq!(resolved("why = 'It has no same_as.'").unwrap(), None);
    }

    #[test]
    fn a_name_of_no_entry_is_an_error() {
        for name in [r#""library/early""#, r#""other/late""#, r#""late""#, "7"] {
            let error = resolved(&format!("same_as = {name}")).unwrap_err();
            assert_eq!(error.offset, "[[known]]\nsame_as = ".len(), "{}", error.text);
        }
    }
}
