mod client;
mod example_client;
mod sessions;

use serde_json::{Value, json};
use sessions::{FEATURES, Sessions};
use std::{io::ErrorKind, time::Duration};

fn answer(ask: &Value, sessions: &mut Sessions) -> Value {
    if ask["op"] == "start" {
        let operations = json!({ "list_groups": { "shows": [] } });
        return json!({ "protocol": 1, "peer": "my-client", "version": "0.1", "operations": operations, "sessions": FEATURES });
    }
    if ask["op"] != "list_groups" {
        return sessions.answer(ask);
    }
    let timeout = Duration::from_millis(ask["timeout_ms"].as_u64().unwrap_or(5000));
    match client::list_groups(ask["bootstrap"].as_str().unwrap_or_default(), timeout) {
        Ok(groups) => {
            json!({ "value": { "Groups": Vec::from_iter(groups.iter().map(|id| json!({ "GroupId": id }))) } })
        }
        Err(error) if error.kind() == ErrorKind::Unsupported => json!({ "refused": error.to_string() }),
        Err(error) => json!({ "error": error.to_string() }),
    }
}

fn main() {
    let mut sessions = Sessions::default();
    for line in std::io::stdin().lines() {
        let ask: Value = serde_json::from_str(&line.expect("the suite writes text")).expect("it writes JSON");
        if ask["op"] == "stop" {
            break;
        }
        let mut said = answer(&ask, &mut sessions);
        said["id"] = ask["id"].clone();
        println!("{said}");
    }
}
