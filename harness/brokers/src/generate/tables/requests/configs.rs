//! Requests about configs.

use serde_json::{Value as Json, json};

use crate::generate::tables::step::{Step, send};

/// The operations of IncrementalAlterConfigs.
#[derive(Clone, Copy)]
pub enum Operation {
    Set,
    Delete,
    Append,
    Subtract,
}

/// Something that has configs.
#[derive(Clone, Copy, PartialEq)]
pub struct Resource<'n> {
    pub kind: i8,
    pub name: &'n str,
    /// The `ConfigSource` of a config that is set on it.
    pub source: i8,
}

pub const TOPIC: Resource = Resource { kind: 2, name: "$topic", source: 1 };
pub const NODE: Resource = Resource { kind: 4, name: "$node", source: 2 };
pub const CLUSTER: Resource = Resource { kind: 4, name: "", source: 3 };
pub const LOGGERS: Resource = Resource { kind: 8, name: "$node", source: 6 };
pub const METRICS: Resource = Resource { kind: 16, name: "$prefix-metrics", source: 7 };
pub const GROUP: Resource = Resource { kind: 32, name: "$group", source: 8 };

/// The path of a field of a described config.
pub fn field_of(key: &str, field: &str) -> String {
    format!("Results[0].Configs[Name={key}].{field}")
}

impl Resource<'_> {
    /// The resource in a request of either API that alters configs.
    pub fn with_configs(self, configs: Json) -> Json {
        json!({ "ResourceType": self.kind, "ResourceName": self.name, "Configs": configs })
    }

    pub fn change(self, operation: Operation, key: &str, value: Option<&str>) -> Step {
        let configs = json!([{ "Name": key, "ConfigOperation": operation as i8, "Value": value }]);
        send("IncrementalAlterConfigs", json!({ "Resources": [self.with_configs(configs)] }))
    }

    pub fn set(self, key: &str, value: &str) -> Step {
        self.change(Operation::Set, key, Some(value))
    }

    pub fn delete(self, key: &str) -> Step {
        self.change(Operation::Delete, key, None)
    }

    /// Replaces all its configs, with AlterConfigs.
    pub fn replace(self, configs: &[(&str, &str)]) -> Step {
        let configs = configs.iter().map(|(key, value)| json!({ "Name": key, "Value": value })).collect();
        send("AlterConfigs", json!({ "Resources": [self.with_configs(configs)] }))
    }

    pub fn describe(self, key: &str) -> Step {
        let resource = json!({ "ResourceType": self.kind, "ResourceName": self.name, "ConfigurationKeys": [key] });
        send("DescribeConfigs", json!({ "Resources": [resource] }))
    }

    /// The broker describes the key as one that can be altered.
    pub fn offers(self, key: &str) -> Step {
        self.describe(key).shows(&field_of(key, "ReadOnly"), false)
    }

    pub fn has(self, key: &str, value: &str) -> Step {
        self.describe(key).shows(&field_of(key, "Value"), value).soon()
    }

    /// It has the value, and names the resource on which that is set.
    pub fn has_from(self, origin: Resource, key: &str, value: &str) -> Step {
        self.has(key, value).with("IncludeSynonyms", true).shows(&field_of(key, "ConfigSource"), origin.source)
    }

    /// It has no value of the key that is set on `origin`.
    pub fn has_none_from(self, origin: Resource, key: &str) -> Step {
        self.describe(key).shows(&field_of(key, "ConfigSource"), json!({ "all": { "not": origin.source } })).soon()
    }
}
