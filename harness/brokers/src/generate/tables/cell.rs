//! One cell of a table, which becomes one case.

use super::step::{GUEST, Step};
use crate::Consent;
use crate::case::configs::Need;
use crate::case::source::{Given, Source, VariantSource};
use crate::generate::id;
use base::case::file::HeadSource;
use base::rows::{Level, Origin};

/// What the cells of a table share.
pub(super) struct Table {
    /// The first word of each id.
    pub name: &'static str,
    /// How a deviation harms a correct client. With it the cells are at level `must`, and without it at `should`.
    pub harm: Option<&'static str>,
    /// The sources, beside the definition of the response.
    pub cite: &'static [&'static str],
}

#[derive(Clone)]
pub(crate) struct Cell {
    /// The id of its one check.
    id: String,
    /// The case without its steps.
    case: Source,
    steps: Vec<Step>,
    cleanup: Vec<Step>,
}

impl Table {
    /// Starts a cell for the API and version of the step `about`. The words of `name` complete its id.
    pub fn cell(&self, about: &Step, name: &str, requires: impl Into<String>) -> Cell {
        let slug = format!("{} {name}", self.name).trim().to_lowercase().replace([' ', '.', '_'], "-");
        let id = id(about.api, about.version, &slug);
        let response = format!("{}Response", about.api);
        let head = HeadSource {
            id: slug,
            versions: about.version.to_string(),
            level: if self.harm.is_some() { Level::Must } else { Level::Should },
            cite: self.cite.iter().map(|&cite| cite.to_owned()).chain([response]).collect(),
            stated: None,
            harm: self.harm.map(str::to_owned),
            requires: requires.into(),
        };
        let case = Source { api: about.api.to_owned(), head, consent: Some(Consent::Writes), ..Source::default() };
        Cell { id, case, steps: Vec::new(), cleanup: Vec::new() }
    }
}

impl Cell {
    pub fn id(&self) -> &str {
        &self.id
    }

    pub fn takes_settings(&self) -> bool {
        !matches!(&self.case.origin, Origin::Table(name) if super::WITHOUT_SETTINGS.contains(&&**name))
    }

    pub(super) fn in_table(mut self, name: &str) -> Cell {
        self.case.origin = Origin::Table(name.into());
        self
    }

    /// Adds steps that lead to the cell's situation. Other cases judge them, so here they are preconditions.
    pub fn after(self, steps: impl IntoIterator<Item = Step>) -> Cell {
        self.then(steps.into_iter().map(Step::needed))
    }

    pub fn then(mut self, steps: impl IntoIterator<Item = Step>) -> Cell {
        self.steps.extend(steps);
        self
    }

    pub fn finally(mut self, steps: impl IntoIterator<Item = Step>) -> Cell {
        self.cleanup.extend(steps);
        self
    }

    /// Changes its setup. A cell gets a plain topic, a group, a transactional id and the guest by using them.
    pub fn given(mut self, change: impl FnOnce(&mut Given)) -> Cell {
        change(self.case.given_mut());
        self
    }

    /// Gives it a topic with these configs.
    pub fn in_topic(self, configs: &[(&str, &str)]) -> Cell {
        let configs = configs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned()));
        self.given(|given| given.topic = Some(configs.collect()))
    }

    /// Its topic has to get its further partitions late, also on a broker that cannot do that.
    pub fn about_growth(mut self) -> Cell {
        self.case.is_about_growth = true;
        self
    }

    /// States what the cell needs of a broker config.
    pub fn needs(mut self, config: &str, need: Need) -> Cell {
        self.case.needs.insert(config.to_owned(), need);
        self
    }

    /// States that the cell needs exactly this value of a broker config.
    pub fn needs_value(self, config: &str, value: impl ToString) -> Cell {
        self.needs(config, Need::OneOf(vec![value.to_string()]))
    }

    /// A deviation in this cell breaks only a `should`, whatever the level of its table.
    pub fn should(mut self) -> Cell {
        self.case.lower_to(Level::Should);
        self
    }

    pub fn alters_broker(mut self) -> Cell {
        self.case.consent = Some(Consent::BrokerWrites);
        self
    }

    /// The cell sends a value that a broker might store, and then fail to read.
    pub fn hostile(mut self) -> Cell {
        self.case.consent = Some(Consent::Hostile);
        self
    }

    /// The cell could delete other people's records, or disturb their clients.
    pub fn disruptive(mut self) -> Cell {
        self.case.disruptive = true;
        self.alters_broker()
    }

    /// Changes the cell if the condition holds.
    pub fn when(self, condition: bool, change: impl FnOnce(Cell) -> Cell) -> Cell {
        if condition { change(self) } else { self }
    }

    pub fn to_source(&self) -> Source {
        let Cell { mut case, mut steps, cleanup, .. } = self.clone();
        for (index, step) in steps.iter_mut().enumerate() {
            case.variants.extend(step.variants.drain(..).map(|variant| VariantSource { step: Some(index), ..variant }));
        }
        case.steps = steps.into_iter().map(Step::into_source).collect();
        case.finally = Some(cleanup.into_iter().map(Step::into_cleanup).collect());
        if case.steps.iter().any(|step| step.connection == Some(GUEST)) {
            case.given_mut().guest = Some(GUEST);
        }
        let text = serde_json::to_string(&case).expect("each key is a string");
        if text.contains("$topic") {
            case.given_mut().topic.get_or_insert_default();
        }
        if text.contains("$group") {
            case.given_mut().group = true;
        }
        if text.contains("$transaction") {
            case.given_mut().transaction = true;
        }
        case
    }
}
