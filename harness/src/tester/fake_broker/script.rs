//! User scripts that override the model broker's behavior.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::sync::Mutex;
use std::time::Duration;

use codec::{ApiVersion, MessageKind, VersionRange};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::clients::scripted_broker::Reply;
use crate::parallel::locked;
use crate::wire::header::start_of_header;

/// A script, in the format of a client case's `broker` field.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// The format of the file.
    #[serde(default)]
    pub format: crate::format::Format,
    /// The versions to advertise instead of the model's, by API.
    #[serde(default)]
    pub caps: BTreeMap<String, String>,
    /// The topics that exist at startup, with one partition each.
    #[serde(default)]
    pub topics: Vec<String>,
    /// Replies that replace the model's responses. The first one that matches a request is used.
    #[serde(default)]
    pub replies: Vec<Reply>,
    #[serde(skip)]
    done: Mutex<Done>,
}

/// The APIs requested so far, and how often each reply was used.
#[derive(Debug, Default)]
struct Done {
    asked: BTreeSet<String>,
    used: BTreeMap<usize, u32>,
}

/// The only node.
const NODE: i32 = 1;

impl Script {
    /// Validates the script.
    pub fn check(&self) -> Result<(), String> {
        for api in self.replies.iter().map(|reply| &reply.api).chain(self.caps.keys()) {
            if definitions::bundled().api(api, MessageKind::Request).is_none() {
                return Err(format!("there is no API {api:?}"));
            }
        }
        for (api, range) in &self.caps {
            range.parse::<VersionRange>().map_err(|error| format!("invalid versions of {api}: {error}"))?;
        }
        let is_odd =
            |reply: &&Reply| reply.hold || !reply.sizes.is_empty() || reply.node.is_some_and(|node| node != NODE);
        match self.replies.iter().find(is_odd) {
            Some(reply) => {
                Err(format!("a reply to {} uses hold, sizes or another node, which only cases may use", reply.api))
            }
            None => Ok(()),
        }
    }

    /// Whether the script allows this API version. `None` leaves the decision to the model.
    pub(super) fn has(&self, api: &str, version: ApiVersion) -> Option<bool> {
        Some(self.caps.get(api)?.parse::<VersionRange>().ok()?.contains(version))
    }

    /// Applies the script's versions to an ApiVersions response.
    pub(super) fn advertised(&self, mut body: Json) -> Json {
        let protocol = definitions::bundled();
        for (api, range) in &self.caps {
            let key = protocol.api(api, MessageKind::Request).and_then(|spec| spec.api_key).map(|key| key.0);
            let range = range.parse::<VersionRange>().ok().and_then(|range| Some((range.lowest()?, range.highest()?)));
            let Some(listed) = body["ApiKeys"].as_array_mut() else { continue };
            listed.retain(|entry| entry["ApiKey"] != json!(key));
            listed
                .extend(range.map(
                    |(lowest, highest)| json!({ "ApiKey": key, "MinVersion": lowest.0, "MaxVersion": highest.0 }),
                ));
        }
        body
    }

    /// The reply to a request, if there is one.
    pub(super) fn reply(&self, frame: &[u8]) -> Option<Reply> {
        let (key, version, _) = start_of_header(frame)?;
        let spec = definitions::bundled().api_by_key(key, MessageKind::Request)?;
        let mut done = locked(&self.done);
        let fits = |(index, reply): &(usize, &Reply)| {
            let used = done.used.get(index).copied().unwrap_or_default();
            reply.fits(spec.api_name(), version, NODE, used, &|api| done.asked.contains(api))
        };
        let found = self.replies.iter().enumerate().find(fits).map(|(index, reply)| (index, reply.clone()));
        done.asked.insert(spec.api_name().to_owned());
        let (index, reply) = found?;
        *done.used.entry(index).or_default() += 1;
        Some(reply)
    }
}

/// Sends a response as `reply` specifies. Returns `None` if the connection must close.
pub(super) fn send(stream: &mut impl Write, answer: &[u8], reply: &Reply) -> Option<()> {
    std::thread::sleep(Duration::from_millis(reply.delay_ms));
    if reply.close {
        return None;
    }
    if reply.silent {
        return Some(());
    }
    let sent = &answer[..reply.cut.unwrap_or(answer.len()).min(answer.len())];
    let mut write = |bytes: &[u8]| -> io::Result<()> { stream.write_all(bytes) };
    match reply.split.filter(|size| *size > 0) {
        Some(size) => sent.chunks(size).try_for_each(|piece| {
            std::thread::sleep(Duration::from_micros(200));
            write(piece)
        }),
        None => write(sent),
    }
    .ok()?;
    reply.cut.is_none().then_some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::brokers::message::{Answer, Request};
    use std::io::Read as _;
    use std::net::{SocketAddr, TcpStream};

    /// Returns the response body, or `None` if the broker closes the connection.
    fn ask(address: SocketAddr, api: &str, version: i16, body: &Json) -> Option<Json> {
        let protocol = definitions::bundled();
        let request = Request::new(protocol, api, ApiVersion(version), 7, body).unwrap();
        let mut stream = TcpStream::connect(address).unwrap();
        stream.write_all(&request.frame).unwrap();
        let mut frame = vec![0; 4];
        stream.read_exact(&mut frame).ok()?;
        frame.resize(4 + u32::from_be_bytes(*frame.first_chunk()?) as usize, 0);
        stream.read_exact(&mut frame[4..]).ok()?;
        Some(Answer::read(protocol, &request, &frame).unwrap().body().json())
    }

    #[test]
    fn a_broker_does_as_its_script_says_and_else_as_it_would() {
        let script: Script = serde_json::from_value(json!({
            "caps": { "DescribeConfigs": "0-1", "Fetch": "none" },
            "topics": ["orders"],
            "replies": [
                { "api": "Metadata", "times": 1, "value": { "ControllerId": 9 } },
                { "api": "Metadata", "after": "FindCoordinator", "close": true },
                { "api": "CreateTopics", "value": { "Topics": [{ "Name": "new", "ErrorCode": 41 }] } },
            ],
        }))
        .unwrap();
        script.check().unwrap();
        let (address, _) = super::super::play(0, None, script).unwrap();
        let versions = ask(address, "ApiVersions", 0, &json!({})).unwrap();
        let listed = versions["ApiKeys"].as_array().unwrap();
        let of = |key: i64| listed.iter().find(|api| api["ApiKey"] == key).map(|api| api["MaxVersion"].clone());
        assert_eq!((of(32), of(1), of(3)), (Some(json!(1)), None, Some(json!(13))));
        assert_eq!(ask(address, "DescribeConfigs", 2, &json!({ "Resources": [] })), None);

        let metadata = || ask(address, "Metadata", 1, &json!({ "Topics": null }));
        let (first, second) = (metadata().unwrap(), metadata().unwrap());
        assert_eq!((&first["ControllerId"], &first["Topics"][0]["Name"]), (&json!(9), &json!("orders")));
        assert_eq!(second["ControllerId"], 1);
        let created = ask(
            address,
            "CreateTopics",
            2,
            &json!({ "Topics": [{ "Name": "new", "NumPartitions": 1, "ReplicationFactor": 1 }] }),
        );
        assert_eq!(created.unwrap()["Topics"][0]["ErrorCode"], 41);
        let names = metadata().unwrap()["Topics"].as_array().unwrap().len();
        assert_eq!(names, 1, "a request with a scripted response has no effect");
        ask(address, "FindCoordinator", 0, &json!({ "Key": "g" })).unwrap();
        assert_eq!(metadata(), None);
    }

    #[test]
    fn what_a_script_cannot_have_is_told() {
        let wrong = |json: Json| serde_json::from_value::<Script>(json).unwrap().check().unwrap_err();
        assert!(wrong(json!({ "caps": { "Fetsch": "1" } })).contains("no API"));
        assert!(wrong(json!({ "caps": { "Fetch": "x" } })).contains("versions of Fetch"));
        assert!(wrong(json!({ "replies": [{ "api": "Fetch", "hold": true }] })).contains("hold"));
    }
}
