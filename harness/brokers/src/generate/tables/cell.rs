//! One cell of a table, which becomes one case.

use serde_json::{Value as Json, json};

use super::step::{GUEST, Step};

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
pub(super) struct Cell {
    /// The id of its one check.
    pub id: String,
    pub api: &'static str,
    /// The case as a file has it, without its steps.
    case: Json,
    steps: Vec<Step>,
    cleanup: Vec<Step>,
}

impl Table {
    /// Starts a cell for the API and version of the step `about`. The words of `name` complete its id.
    pub fn cell(&self, about: &Step, name: &str, requires: impl Into<String>) -> Cell {
        let slug = format!("{} {name}", self.name).trim().to_lowercase().replace([' ', '.', '_'], "-");
        let id = format!("broker/{}/v{}/{slug}", cases::kebab(about.api), about.version);
        let response = format!("{}Response", about.api);
        let mut case = json!({
            "id": slug,
            "versions": about.version.to_string(),
            "level": if self.harm.is_some() { "must" } else { "should" },
            "consent": "writes",
            "cite": Vec::from_iter(self.cite.iter().copied().chain([response.as_str()])),
            "requires": requires.into(),
        });
        if let Some(harm) = self.harm {
            case["harm"] = harm.into();
        }
        Cell { id, api: about.api, case, steps: Vec::new(), cleanup: Vec::new() }
    }
}

impl Cell {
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

    /// Sets a key of `given`. A cell gets a plain topic, a group, a transactional id and the guest by using them.
    pub fn given(mut self, key: &str, value: impl Into<Json>) -> Cell {
        self.case["given"][key] = value.into();
        self
    }

    /// States what the cell needs of a broker config.
    pub fn needs(mut self, config: &str, need: Json) -> Cell {
        self.case["needs"][config] = need;
        self
    }

    /// States that the cell needs exactly this value of a broker config.
    pub fn needs_value(self, config: &str, value: impl ToString) -> Cell {
        self.needs(config, json!({ "one_of": [value.to_string()] }))
    }

    /// A deviation in this cell breaks only a `should`, whatever the level of its table.
    pub fn should(mut self) -> Cell {
        self.case["level"] = "should".into();
        self.case.as_object_mut().expect("a case is an object").remove("harm");
        self
    }

    pub fn alters_broker(mut self) -> Cell {
        self.case["consent"] = "broker-writes".into();
        self
    }

    /// The cell sends a value that a broker might store, and then fail to read.
    pub fn hostile(mut self) -> Cell {
        self.case["consent"] = "hostile".into();
        self
    }

    /// The cell could delete other people's records, or disturb their clients.
    pub fn disruptive(mut self) -> Cell {
        self.case["disruptive"] = true.into();
        self.alters_broker()
    }

    /// Changes the cell if the condition holds.
    pub fn when(self, condition: bool, change: impl FnOnce(Cell) -> Cell) -> Cell {
        if condition { change(self) } else { self }
    }

    pub fn into_case(self) -> Json {
        let Cell { mut case, mut steps, cleanup, .. } = self;
        let mut variants = Vec::new();
        for (index, step) in steps.iter_mut().enumerate() {
            step.variants.iter_mut().for_each(|variant| variant["step"] = index.into());
            variants.append(&mut step.variants);
        }
        let steps: Vec<Json> = steps.into_iter().map(Step::into_json).collect();
        if steps.iter().any(|step| step["connection"] == GUEST) {
            case["given"]["guest"] = GUEST.into();
        }
        case["steps"] = steps.into();
        case["variants"] = variants.into();
        case["finally"] = cleanup.into_iter().map(Step::into_cleanup).collect();
        let text = case.to_string();
        for (name, plain) in [("topic", json!({})), ("group", true.into()), ("transaction", true.into())] {
            if text.contains(&format!("${name}")) && case["given"].get(name).is_none() {
                case["given"][name] = plain;
            }
        }
        case
    }
}
