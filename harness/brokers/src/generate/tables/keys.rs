//! Every config key, by both APIs that alter configs, with each operation, and with values at and beyond its bounds.

use codec::ErrorCode;

use super::cell::{Cell, Table};
use super::requests::configs::{CLUSTER, GROUP, METRICS, NODE, Operation, Resource, TOPIC};
use super::step::Step;
use crate::case::configs::Need;
use crate::generate::configs::{CATALOGUE, Key, Type};

const KEYS: Table = Table {
    name: "keys",
    harm: Some(
        "An operator believes that a config is in force, and a tool that keeps configs in a repository alters it for ever.",
    ),
    cite: &["KIP-133", "KIP-226", "KIP-339", "redpanda-data/redpanda#8525"],
};

/// The two APIs that alter configs.
#[derive(Clone, Copy, PartialEq)]
enum Api {
    Incremental,
    Replacing,
}

impl Api {
    fn set(self, resource: Resource, name: &str, value: &str) -> Step {
        match self {
            Api::Incremental => resource.set(name, value),
            Api::Replacing => resource.replace(&[(name, value)]),
        }
    }

    fn unset(self, resource: Resource, name: &str) -> Step {
        match self {
            Api::Incremental => resource.delete(name),
            Api::Replacing => resource.replace(&[]),
        }
    }
}

pub(super) fn cells() -> Vec<Cell> {
    let all = &*CATALOGUE;
    let mut cells = Vec::new();
    for api in [Api::Incremental, Api::Replacing] {
        for (kind, resource, keys) in
            [("topic", TOPIC, &all.topic), ("group", GROUP, &all.group), ("metrics", METRICS, &all.metrics)]
        {
            cells.extend(keys.iter().map(|(name, key)| of_scratch_resource(api, kind, resource, name, key)));
        }
        cells.extend(all.node.iter().map(|(name, key)| of_node(api, name, key, None)));
        cells.extend(
            all.topic.iter().filter_map(|(heir, key)| Some(of_node(api, key.inherits.as_ref()?, key, Some(heir)))),
        );
    }
    cells.extend([list_of("node", NODE), list_of("cluster", CLUSTER)]);
    cells.push(described("group", GROUP, "consumer.session.timeout.ms", "50000"));
    cells.push(described("metrics", METRICS, "interval.ms", "400000"));
    cells
}

/// The operations on a list, above the level of topics.
fn list_of(level: &str, resource: Resource) -> Cell {
    const NAME: &str = "log.cleanup.policy";
    let change = |operation| resource.change(operation, NAME, Some("compact"));
    let requires = format!("A broker appends to a list of the {level}, and subtracts from it.");
    KEYS.cell(&change(Operation::Append), &format!("node list of the {level}"), requires)
        .should()
        .after([NODE.offers(NAME), resource.set(NAME, "delete"), NODE.has_from(resource, NAME, "delete")])
        .then([change(Operation::Append), NODE.has(NAME, "delete,compact")])
        .then([change(Operation::Subtract), NODE.has(NAME, "delete")])
        .then([resource.delete(NAME), NODE.has_none_from(resource, NAME)])
        .finally([resource.delete(NAME)])
        .disruptive()
}

/// The other cells of such a resource are `unsupported` if a broker cannot describe it at all.
fn described(kind: &str, resource: Resource, name: &str, value: &str) -> Cell {
    let requires = format!("A broker that accepts a {kind} config can describe that resource.");
    KEYS.cell(&resource.describe(name), &format!("{kind} is described"), requires)
        .should()
        .after([resource.set(name, value)])
        .then([resource.has(name, value)])
        .finally([resource.delete(name)])
        .alters_broker()
}

fn of_scratch_resource(api: Api, kind: &str, resource: Resource, name: &str, key: &Key) -> Cell {
    let set = |value: &str| api.set(resource, name, value);
    let requires = format!(
        "A broker that accepts the {kind} config {name} describes each value that it accepts, and refuses invalid ones."
    );
    let (first, others) = key.values.split_first().expect("a key has a value");
    let mut cell = KEYS
        .cell(&set(first), &format!("{kind} {name}"), requires)
        .after((resource != TOPIC).then(|| resource.offers(name)))
        .after([set(first)])
        .then([resource.has(name, first), api.unset(resource, name), resource.has_none_from(resource, name)]);
    let takes = |value: &String| [set(value).should(), resource.has(name, value)];
    // A broker may store all negative limits as one.
    let at_bounds = key.at_bounds().iter().flat_map(takes).map(Step::should).collect::<Vec<_>>();
    cell = cell.then(others.iter().flat_map(takes)).then(at_bounds).then(takes(first));
    // Apache Kafka appends only to the lists of topics and nodes.
    if let (Api::Incremental, TOPIC, Type::List, Some(second)) = (api, resource, key.r#type, others.first()) {
        cell = cell.then([
            resource.change(Operation::Append, name, Some(second)).should(),
            resource.has(name, &format!("{first},{second}")).should(),
            resource.change(Operation::Subtract, name, Some(second)).should(),
            resource.has(name, first),
        ]);
    }
    for (config, bound) in key.bounded_by.iter().zip(key.bounds().unwrap_or_default()) {
        cell = cell.needs_value(config, bound);
    }
    // The configs of a group or a subscription outlive a killed run, unless its journal has them.
    cell.then(refusals(api, resource, name, key))
        .then([resource.has(name, first), resource.has_from(resource, name, first).should()])
        .when(resource != TOPIC, |cell| cell.alters_broker().finally([resource.delete(name)]))
}

/// A value for the node overrides one for the cluster. `heir` is the config of a topic that inherits from both.
fn of_node(api: Api, name: &str, key: &Key, heir: Option<&str>) -> Cell {
    let for_node = &key.values[0];
    let for_cluster = key.values.get(1).unwrap_or(for_node);
    let in_force = |origin: Resource, value: &str| {
        let of_node = [NODE.has(name, value), NODE.has_from(origin, name, value).should()];
        of_node.into_iter().chain(heir.map(|heir| TOPIC.has_from(origin, heir, value).should()))
    };
    let requires =
        format!("A broker that accepts {name} for the cluster and for a node describes the value that is in force.");
    // AlterConfigs would remove all other configs of the cluster, and Apache Kafka 4 has one that it must keep.
    KEYS.cell(&api.unset(NODE, name), &format!("node {name}"), requires)
        .after([NODE.offers(name), CLUSTER.set(name, for_cluster)])
        .then(in_force(CLUSTER, for_cluster))
        .after([api.set(NODE, name, for_node)])
        .then(in_force(NODE, for_node))
        .then([api.unset(NODE, name)])
        .then(in_force(CLUSTER, for_cluster))
        .then([CLUSTER.delete(name), NODE.has_none_from(CLUSTER, name)])
        .then(refusals(api, NODE, name, key))
        .then([NODE.has_none_from(NODE, name)])
        .finally([NODE.delete(name), CLUSTER.delete(name)])
        // A network thread that ends takes its connections along, and that of the case may be one of them.
        .when(name == "num.network.threads", |cell| {
            cell.needs(name, Need::OneOf(vec!["1".to_owned(), for_node.to_owned()]))
        })
        .disruptive()
}

/// The requests that a broker should refuse. Apache Kafka has two codes for that, depending on the key.
fn refusals(api: Api, resource: Resource, name: &str, key: &Key) -> Vec<Step> {
    let mut steps: Vec<Step> = key.invalid().map(|value| api.set(resource, name, value)).collect();
    for value in key.beyond_bounds().into_iter().filter(|_| !(resource == NODE && key.wider_at_node)) {
        let step = api.set(resource, name, &value);
        steps.push(match &key.lenient {
            Some(releases) => step.with("ValidateOnly", true).or_in(releases, ErrorCode::NONE),
            None => step,
        });
    }
    if api == Api::Incremental && !matches!(key.r#type, Type::List | Type::String) {
        let operations = [Operation::Append, Operation::Subtract];
        steps.extend(operations.map(|operation| resource.change(operation, name, Some(&key.values[0]))));
    }
    steps.into_iter().map(|step| step.gets_not(ErrorCode::NONE).should()).collect()
}
