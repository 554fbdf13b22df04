//! Reads `[[known]]`. One entry is one fault, and becomes one [`Known`] for each of its `symptoms`.

use serde::de::{self, MapAccess, Visitor, value::MapAccessDeserializer};
use serde::{Deserialize, Deserializer};
use toml::Table;

use super::Known;

struct Entry(Vec<Known>);

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Known>, D::Error> {
    Ok(Vec::<Entry>::deserialize(from)?.into_iter().flat_map(|entry| entry.0).collect())
}

/// A symptom has the keys of its entry, unless it sets them itself.
fn expand(mut entry: Table) -> Result<Vec<Known>, toml::de::Error> {
    let symptoms: Vec<Table> = entry.remove("symptoms").map_or(Ok(vec![Table::new()]), toml::Value::try_into)?;
    if symptoms.is_empty() || symptoms.iter().any(|symptom| symptom.contains_key("why")) {
        return Err(de::Error::custom("`symptoms` needs at least one table, and `why` belongs to the entry"));
    }
    symptoms.into_iter().map(|symptom| Table::from_iter(entry.clone().into_iter().chain(symptom)).try_into()).collect()
}

impl<'de> Deserialize<'de> for Entry {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Entry, D::Error> {
        from.deserialize_map(EntryVisitor)
    }
}

/// Only an error from inside a visitor gets the line of its entry.
struct EntryVisitor;

impl<'de> Visitor<'de> for EntryVisitor {
    type Value = Entry;

    fn expecting(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        f.write_str("a table")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Entry, A::Error> {
        expand(Table::deserialize(MapAccessDeserializer::new(map))?).map(Entry).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::Class;

    #[derive(Debug, Deserialize)]
    struct File {
        #[serde(deserialize_with = "deserialize")]
        known: Vec<Known>,
    }

    const ENTRY: &str = "[[known]]\nwhy = 'Why.'\nreported = 2026-01-31\nversion = '1'\n";

    #[test]
    fn each_symptom_has_the_keys_of_its_entry_unless_it_sets_them() {
        let text =
            format!("{ENTRY}symptoms = [{{ class = 'lossy', count = 2 }}, {{ class = 'crash', version = '2' }}]");
        let known = toml::from_str::<File>(&text).unwrap().known;
        let read = Vec::from_iter(known.iter().map(|one| (one.class, one.count, &*one.version, &*one.reported)));
        assert_eq!(read, [(Class::Lossy, 2, "1", "2026-01-31"), (Class::Crash, 0, "2", "2026-01-31")]);
    }

    #[test]
    fn a_mistake_is_named_with_the_line_of_its_entry() {
        for (rest, words) in
            [("symptoms = []", "at least one"), ("symptoms = [{ clas = 'lossy' }]", "`clas`"), ("", "`class`")]
        {
            let error =
                toml::from_str::<File>(&format!("{ENTRY}class = 'lossy'\n{ENTRY}{rest}")).unwrap_err().to_string();
            assert!(error.contains("line 6") && error.contains(words), "{error}");
        }
    }
}
