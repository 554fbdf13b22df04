//! Upgrades `adapter.toml`.

/// In format 1, the flags `bundled` and `default` select all versions. Returns `None` for a manifest that needs no upgrade.
pub fn upgraded(text: &str) -> Option<toml::Table> {
    let mut keys: toml::Table = text.parse().ok()?;
    let flags = ["bundled", "default"].map(|key| keys.get(key).and_then(toml::Value::as_bool));
    keys.retain(|key, value| !(["bundled", "default"].contains(&key) && value.is_bool()));
    if flags.contains(&Some(true)) {
        keys.insert("default".to_owned(), keys.get("versions")?.clone());
    }
    (flags != [None, None]).then_some(keys)
}
