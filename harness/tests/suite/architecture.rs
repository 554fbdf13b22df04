//! Invariants of ARCHITECTURE.md that are about the sources themselves.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Returns the files under a folder that have one of these suffixes, except build output.
fn files(folder: &str, ends: &[&str]) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    let mut folders = vec![Path::new(ROOT).join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display())) {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if path.is_dir() && !["target", ".git", "artifacts", "corpus", "bundled"].contains(&name.as_str()) {
                folders.push(path);
            } else if ends.iter().any(|end| name.ends_with(end)) {
                found.push((path.clone(), std::fs::read_to_string(&path).unwrap_or_default()));
            }
        }
    }
    found.sort();
    found
}

/// The part of a source before its tests.
fn without_tests(text: &str) -> &str {
    // `mod tests;` only names a file of tests, and more code follows it.
    let mut starts = text.match_indices("#[cfg(test)]\nmod ").map(|(at, _)| at);
    let start = starts.find(|at| text[*at..].lines().nth(1).is_some_and(|line| line.ends_with('{')));
    &text[..start.unwrap_or(text.len())]
}

/// The sources of each crate of the harness, with its layers in their order. Cargo keeps the order of the crates.
const LAYERS: [(&str, &str); 7] = [
    (
        "harness/base/src",
        "system compiled_in files writer format parallel pattern shell socket spec starvation timeouts secrets private capture output progress \
         interrupt wire rows judge case api stored profile peer mutation driver lib",
    ),
    ("harness/contract/src", "*"),
    ("harness/brokers/src", "stress *"),
    ("harness/clients/src", "server *"),
    ("harness/report/src", "*"),
    ("harness/src", "codecs proxy app catalogue interop record session stress explorer tester cmd lib main"),
    ("xtask/src", "contract coverage faults known vectors lib main"),
];

/// Each source of the harness, by its path below `src`, without tests and comment lines.
fn harness_code() -> impl Iterator<Item = (String, String)> {
    LAYERS.into_iter().flat_map(|(folder, _)| code_in(folder))
}

fn harness_files() -> impl Iterator<Item = (PathBuf, String)> {
    LAYERS.into_iter().flat_map(|(folder, _)| files(folder, &[".rs"]))
}

/// The same for the sources of any crate.
fn code_in(folder: &str) -> impl Iterator<Item = (String, String)> {
    files(folder, &[".rs"]).into_iter().filter(|(path, _)| !path.ends_with("tests.rs")).map(move |(path, text)| {
        let path = path.strip_prefix(Path::new(ROOT).join(folder)).unwrap().display().to_string();
        (path, without_tests(&text).split_inclusive('\n').filter(|line| !line.trim().starts_with("//")).collect())
    })
}

#[test]
fn a_module_uses_only_the_modules_before_it() {
    for (folder, order) in LAYERS {
        let rank = |module: &[String]| {
            let rank = order.split(' ').position(|name| name == module[0] || name == "*");
            rank.unwrap_or_else(|| panic!("add {module:?} to LAYERS"))
        };
        for (from, to) in imports(folder) {
            assert!(rank(&to) <= rank(&from), "{folder}: {from:?} uses {to:?}, which comes later in LAYERS");
        }
    }
}

#[test]
fn only_the_door_knows_the_number_of_an_earlier_format() {
    let number = regex_lite::Regex::new(r"[Ff]ormats? (before|from) \d|\bformat [<>]=? \d").unwrap();
    for (path, text) in harness_files().filter(|(path, _)| !path.to_string_lossy().contains("base/src/stored")) {
        assert!(!number.is_match(&text), "{}: move that to base/src/stored", path.display());
    }
}

/// The module of a source, such as `["brokers", "judge"]`.
fn module_of(path: &str) -> Vec<String> {
    path.trim_end_matches(".rs").trim_end_matches("/mod").split('/').map(str::to_owned).collect()
}

/// The paths in a source, with the groups of `use` expanded: `a::{b, c}` gives `a::b` and `a::c`.
fn paths_in(code: &str) -> Vec<String> {
    let (mut paths, mut groups, mut path) = (Vec::new(), Vec::<String>::new(), String::new());
    for letter in code.chars() {
        if letter.is_alphanumeric() || "_:".contains(letter) {
            path.push(letter);
        } else if letter == '{' && path.ends_with("::") {
            groups.push(std::mem::take(&mut path));
        } else {
            let is_path = !path.is_empty() && (path.contains("::") || !groups.is_empty());
            paths.extend(is_path.then(|| groups.concat() + &path));
            path.clear();
            groups.pop_if(|_| letter == '}');
        }
    }
    paths
}

/// Each module of a crate with each other module that it names.
fn imports(folder: &str) -> BTreeSet<(Vec<String>, Vec<String>)> {
    let sources: Vec<_> = code_in(folder).map(|(path, code)| (module_of(&path), code)).collect();
    let modules: BTreeSet<&Vec<String>> = sources.iter().map(|(module, _)| module).collect();
    let mut imports = BTreeSet::new();
    for (own, code) in &sources {
        for path in paths_in(code) {
            let mut target = own.clone();
            for name in path.split("::") {
                match name {
                    "crate" => target.clear(),
                    "super" => drop(target.pop()),
                    "self" => {}
                    _ if modules.contains(&[&target[..], &[name.to_owned()]].concat()) => target.push(name.to_owned()),
                    _ => break,
                }
            }
            imports.extend((!target.is_empty() && target != *own).then(|| (own.clone(), target)));
        }
    }
    imports
}

#[test]
fn the_scans_find_what_they_look_for() {
    assert_eq!(paths_in("use a::{b, c::{d, e}}; fn f() { g::h(i) }"), ["a::b", "a::c::d", "a::c::e", "g::h"]);
    assert!(imports("harness/brokers/src").contains(&(module_of("judge.rs"), module_of("judge/evidence.rs"))));
}

#[test]
fn no_file_has_more_than_700_lines_before_its_tests() {
    let sources = harness_files().filter(|(path, _)| !path.ends_with("tests.rs"));
    let lengths = sources.map(|(path, text)| (path, without_tests(&text).lines().count()));
    let long: Vec<_> = lengths.filter(|(_, lines)| *lines > 700).collect();
    assert!(long.is_empty(), "split these files by job: {long:?}");
}

#[test]
fn the_judge_of_codecs_imports_no_other_role() {
    for (path, code) in code_in("harness/src/codecs") {
        let other =
            paths_in(&code).into_iter().find(|used| used.starts_with("brokers::") || used.starts_with("clients::"));
        assert_eq!(other, None, "{path}: move what two roles share to the crate base");
    }
}

#[test]
fn no_files_import_each_other_in_a_circle() {
    for folder in LAYERS.map(|(folder, _)| folder).into_iter().chain(["codec/show", "codec/records"]) {
        let mut imports = imports(folder);
        // A parent declares its children, and they use its types.
        imports.retain(|(from, to)| !from.starts_with(to));
        // An import on a circle has one before it and one after it.
        loop {
            let before = imports.clone();
            let (importers, imported): (BTreeSet<_>, BTreeSet<_>) = before.iter().map(|(from, to)| (from, to)).unzip();
            imports.retain(|(from, to)| imported.contains(from) && importers.contains(to));
            if imports == before {
                break;
            }
        }
        assert!(imports.is_empty(), "{folder}: {imports:?}");
    }
}

#[test]
fn the_codec_does_no_io_and_forbids_unsafe() {
    for (path, text) in files("codec/src", &[".rs"]) {
        for word in ["std::fs", "std::net", "std::io", "std::process", "std::env", "std::time", "println!", "unsafe "] {
            assert!(!without_tests(&text).contains(word), "{}: {word}", path.display());
        }
    }
    let manifest = std::fs::read_to_string(format!("{ROOT}/codec/Cargo.toml")).unwrap();
    assert!(manifest.contains("unsafe_code = \"forbid\""));
    let dependencies = manifest.split("[dependencies]").nth(1).and_then(|rest| rest.split('[').next()).unwrap();
    let names: Vec<&str> = dependencies.lines().filter_map(|line| line.split([' ', '.', '=']).next()).collect();
    assert!(names.iter().all(|name| ["", "#", "serde", "serde_json", "simdutf8"].contains(name)), "{names:?}");
}

#[test]
fn what_is_said_goes_one_way() {
    // These macros panic if the output is closed.
    for (path, text) in harness_files() {
        for word in ["print!(", "println!("] {
            let found = without_tests(&text).match_indices(word).find(|(at, _)| !text[..*at].ends_with("progress."));
            assert_eq!(found, None, "{}: output::print or output::tell", path.display());
        }
    }
}

#[test]
fn version_arithmetic_is_in_layouts_and_the_header_exceptions_only() {
    for (path, text) in files("codec/src", &[".rs"]) {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        // `spec` checks ranges against each other, `properties` picks a version that exists.
        if ["version.rs", "lower.rs", "message.rs", "spec.rs", "properties.rs"].contains(&name.as_str()) {
            continue;
        }
        for words in ["versions.contains(", "version >", "version <", "version.0 "] {
            assert!(!without_tests(&text).contains(words), "{name}: {words}");
        }
    }
    let message = std::fs::read_to_string(format!("{ROOT}/codec/src/message.rs")).unwrap();
    assert!(message.contains("KIP-511"), "the exception of ApiVersions has its KIP");
}

#[test]
fn only_the_listed_places_name_an_api() {
    const EXEMPT: [&str; 7] = [
        // These are cases, like the files in vectors/.
        "generate/tables",
        "generate/in_settings",
        "generate/varied",
        "generate/written.rs",
        // The suite itself as a broker, and as a peer that is wrong on purpose.
        "server/model/",
        "tester/",
        // Every conversation may cite ApiVersions.
        "case/cite.rs",
    ];
    for (path, code) in harness_code().filter(|(path, _)| !EXEMPT.iter().any(|place| path.starts_with(place))) {
        // A member of a group has metadata, which is a field and no API.
        let code = code.replace("\"Metadata\": {", "").replace("get_mut(\"Metadata\")", "");
        let code = code.replace("METADATA_FIELD: &str = \"Metadata\"", "");
        for spec in definitions::bundled().messages().filter(|spec| spec.api_key.is_some()) {
            for name in [spec.api_name(), &*spec.name] {
                assert!(!code.contains(&format!("\"{name}\"")), "{path}: facts about {name} belong in apis.toml");
            }
        }
    }
}

#[test]
fn nothing_of_ours_links_a_peer_but_the_benches_and_the_fuzz_targets() {
    let lock = std::fs::read_to_string(format!("{ROOT}/Cargo.lock")).unwrap();
    for peer in ["kafka-protocol", "rdkafka", "rdkafka-sys", "krabka-protocol", "tansu-sans-io"] {
        assert!(!lock.contains(&format!("name = \"{peer}\"")), "{peer} is linked");
    }
}

#[test]
fn nothing_names_a_place_of_one_machine() {
    let ends = [".rs", ".toml", ".json", ".md", ".java", ".go", ".xml", ".properties", ".html", "run", "nightly"];
    for (path, text) in files(".", &ends) {
        if path.ends_with("harness/tests/suite/architecture.rs") {
            continue;
        }
        for words in ["/work/", "/root/", "/tmp/", "/home/", "artifactory"] {
            let line = text.lines().position(|line| line.contains(words));
            assert!(line.is_none(), "{}:{}: {words}", path.display(), line.unwrap_or(0) + 1);
        }
    }
}

#[test]
fn definitions_of_the_config_apis_have_texts_for_every_field_and_version() {
    // The config APIs and the messages that their clients need. Descriptions are optional elsewhere.
    let described = ["DescribeConfigs", "AlterConfigs", "IncrementalAlterConfigs", "ApiVersions", "Metadata"];
    let headers = ["RequestHeader", "ResponseHeader"];
    for spec in definitions::bundled().messages() {
        if !described.contains(&spec.api_name()) && !headers.contains(&spec.api_name()) {
            continue;
        }
        assert!(spec.about.is_some(), "{}: about", spec.name);
        for version in spec.valid_versions.iter() {
            assert!(spec.history.contains_key(&version.0), "{}: history of version {version}", spec.name);
        }
        let fields = spec.fields.iter().chain(spec.structs.values().flat_map(|structure| &structure.fields));
        for field in fields {
            assert!(field.about.is_some(), "{}.{}: about", spec.name, field.name);
        }
    }
}
