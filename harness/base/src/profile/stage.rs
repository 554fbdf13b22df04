//! The stages in which a broker is built and tested. Each is a chapter of the specification.

use std::collections::HashMap;
use std::sync::LazyLock;

use super::Rule;
use crate::rows::Role;
use crate::spec::{self, Block};

/// The path of its chapter, such as `spec/04-producers.md`. An earlier stage is the lesser.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stage(&'static str);

/// The introduction has the chapter of each API of `core`. Any other API is where its first rule is.
static OF_APIS: LazyLock<HashMap<String, Stage>> = LazyLock::new(|| {
    let rules = || Rule::of_role(Role::Broker).iter();
    let mut stages = HashMap::new();
    for rule in rules().rev() {
        stages.extend(rule.apis.first().map(|api| (api.clone(), Stage::of_rule(rule))));
    }
    for block in spec::chapters()[0].blocks() {
        let Block::Table(rows) = block else { continue };
        for row in &rows[1..] {
            let stage = rules().map(Stage::of_rule).find(|stage| stage.chapter().to_string() == row[0]);
            let apis = row[1].split(", ").filter_map(|part| part.split(' ').next());
            stages.extend(apis.filter_map(|api| Some((api.to_owned(), stage?))));
        }
    }
    stages
});

impl Stage {
    /// The stage of a request that tests this rule. A rule about all requests has to wait for the chapter of the API.
    pub fn of(api: &str, rule: Option<&'static Rule>) -> Stage {
        let last = || *OF_APIS.values().max().expect("the specification has rules");
        OF_APIS.get(api).copied().max(rule.map(Stage::of_rule)).unwrap_or_else(last)
    }

    fn of_rule(rule: &'static Rule) -> Stage {
        Stage(rule.place.split('#').next().unwrap_or_default())
    }

    pub fn path(self) -> &'static str {
        self.0
    }

    fn number_and_name(self) -> (&'static str, &'static str) {
        self.0.trim_start_matches(spec::FOLDER).trim_end_matches(".md").split_once('-').unwrap_or_default()
    }

    pub fn chapter(self) -> u8 {
        self.number_and_name().0.parse().unwrap_or_default()
    }

    /// Such as `newer groups`.
    pub fn name(self) -> String {
        self.number_and_name().1.replace('-', " ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_in_the_later_of_the_chapters_of_its_api_and_its_rule() {
        let chapter = |api, rule: &str| Stage::of(api, Rule::named(rule)).chapter();
        assert_eq!(
            ["ApiVersions", "CreateTopics", "InitProducerId", "EndTxn"].map(|api| chapter(api, "")),
            [1, 2, 4, 5]
        );
        assert_eq!([chapter("Heartbeat", "B1"), chapter("Fetch", "B125")], [6, 11]);
        assert_eq!(Stage::of("OffsetFetch", None).name(), "offsets");
    }
}
