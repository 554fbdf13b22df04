//! Runs a program calmly on another broker, and names what it needs and does not get there.

use codec::{ApiVersion, ErrorCode, VersionRange};
use messages::owned::{ApiVersionsRequest, Request as _};
use serde_json::Value as Json;
use show::text::{counted, listed};

use super::judge::{Fault, Judged};
use super::ledger::{RECORDS, Usual, inputs_in};
use super::traffic::{Refusal, Traffic, name_of};
use super::trial::{Ending, Flow, Trial, Tries, Venue};
use base::rows::{Class, Kind, Operation, Verdict};
use clients::server::model;

/// Something that a program needs, and the exchange that shows its lack.
#[derive(Debug)]
pub(super) struct Need {
    pub what: String,
    request: String,
    result: String,
}

pub(super) fn judge(tries: &Tries, venue: Venue, flow: &Flow, usual: &Usual) -> anyhow::Result<Judged> {
    let offered = |api: &str| match venue {
        Venue::Own { dialect, .. } => model::versions_of(api).intersect(dialect.cap(api)),
        Venue::Real(real) => real.facts.advertised(definitions::bundled(), api),
    };
    let mut trial = Trial::start(tries, venue, Some(flow), true)?;
    let has_read = trial.await_reader()?;
    let ending = if has_read { trial.finish(usual)? } else { Ending::Stalled(trial.patience) };
    let missing = inputs_in(&trial.ledger.missing(usual));
    let works = has_read && missing == 0;
    // It has got over these.
    trial.traffic().refusals.retain(|(_, code), _| !works || !ErrorCode(*code).is_retriable());
    let mut needs = refused(&trial.traffic(), flow);
    if works {
        let but = needs.first().map(|need| format!(", although it does not get {}", need.what)).unwrap_or_default();
        return Ok(Judged::of(
            Verdict::Pass,
            format!("{} of {RECORDS} records come out there too{but}", usual.inputs()),
        ));
    }
    if let Some(barred) = trial.barred() {
        anyhow::bail!("the suite has stopped {barred}");
    }
    needs.extend(unoffered(&trial.traffic(), flow, &offered, needs.is_empty()));
    let has_ended = trial.last_ending().is_some() || matches!(ending, Ending::Crashing(_));
    if needs.is_empty() && has_read && !has_ended {
        anyhow::bail!("{} did not come out there, but the broker refused nothing", counted(missing, "record"));
    }
    let what = Vec::from_iter(needs.iter().map(|need| &*need.what));
    let title = match trial.traffic().used.last() {
        _ if !needs.is_empty() => {
            format!("The application needs {}, which that broker does not give it", listed(&what, "and"))
        }
        Some((api, version)) => format!("The application gets no further than {api} v{version} on that broker"),
        None => anyhow::bail!("it did not connect"),
    };
    let does =
        if has_read { format!("does not put out {}", counted(missing, "record")) } else { "never reads".to_owned() };
    let told =
        |Need { what, request, result }: Need| Operation { process: request, what, result, ..Operation::default() };
    let fault = Fault {
        kind: Kind::LacksNeed,
        class: Class::TooStrict,
        detail: format!("It works on the suite's own server, but there it {does}."),
        cure: "Change the config or the library that asks for this, or use a broker that has it.",
        story: needs.into_iter().map(told).collect(),
    };
    Ok(Judged::faulty(fault, title, "broker").with_log(trial.log()))
}

/// The errors that it gets only there.
pub(super) fn refused(there: &Traffic, flow: &Flow) -> Vec<Need> {
    let new = there.refusals.iter().filter(|(key, _)| !flow.refusals.contains(key) && key.0 != ApiVersionsRequest::API);
    let need = |(&(api, code), refusal): (&(&str, i16), &Refusal)| {
        let message = values(&refusal.response, "ErrorMessage").into_iter().find_map(Json::as_str);
        let result = name_of(ErrorCode(code));
        let says =
            message.filter(|text| *text != result).map(|text| format!(". It says \"{text}\"")).unwrap_or_default();
        let what = demand(ErrorCode(code), refusal).unwrap_or_else(|| format!("{api} without {result}"));
        Need { what, request: format!("{api} v{}", refusal.version), result: result + &says }
    };
    new.map(need).collect()
}

/// The config or the limit that an error is about.
fn demand(code: ErrorCode, refusal: &Refusal) -> Option<String> {
    let field = |name| values(&refusal.request, name).into_iter().next();
    Some(match code {
        ErrorCode::INVALID_SESSION_TIMEOUT => {
            format!(
                "a session timeout of {} ms (group.min.session.timeout.ms, group.max.session.timeout.ms)",
                field("SessionTimeoutMs")?
            )
        }
        ErrorCode::INVALID_TRANSACTION_TIMEOUT => {
            format!("a transaction timeout of {} ms (transaction.max.timeout.ms)", field("TransactionTimeoutMs")?)
        }
        ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => {
            format!("writes of {} bytes (message.max.bytes)", refusal.size)
        }
        ErrorCode::UNSUPPORTED_COMPRESSION_TYPE => "its compression (compression.type)".to_owned(),
        ErrorCode::INVALID_REPLICATION_FACTOR => format!("topics with {} replicas", field("ReplicationFactor")?),
        ErrorCode::INVALID_PARTITIONS => format!("topics with {} partitions", field("NumPartitions")?),
        ErrorCode::INVALID_CONFIG | ErrorCode::POLICY_VIOLATION => {
            let configs = values(&refusal.request, "Configs").into_iter().filter_map(Json::as_array).flatten();
            let named = configs
                .filter_map(|config| Some(format!("{}={}", config["Name"].as_str()?, config["Value"].as_str()?)));
            let named = Vec::from_iter(std::collections::BTreeSet::from_iter(named));
            (!named.is_empty()).then(|| format!("topics with {}", named.join(", ")))?
        }
        _ => return None,
    })
}

/// The values of the fields with this name, at any depth.
fn values<'j>(json: &'j Json, name: &str) -> Vec<&'j Json> {
    match json {
        Json::Array(all) => all.iter().flat_map(|one| values(one, name)).collect(),
        Json::Object(all) => {
            all.iter().flat_map(|(own, one)| if own == name { vec![one] } else { values(one, name) }).collect()
        }
        _ => Vec::new(),
    }
}

/// The APIs and versions that it uses and the broker lacks. A client mostly makes do with a lower version. So one that it
/// never sent there counts only as a `last_resort`, and only for the first API that it did not get to.
pub(super) fn unoffered(
    there: &Traffic,
    flow: &Flow,
    offered: &dyn Fn(&str) -> VersionRange,
    last_resort: bool,
) -> Vec<Need> {
    let need = |&(api, version): &(&str, ApiVersion)| {
        let (what, result) = match offered(api) {
            range if range.lowest().is_none() => (api.to_owned(), "not offered".to_owned()),
            range => (format!("{api} v{version}"), format!("only versions {range} are offered")),
        };
        Need { what, request: format!("{api} v{version}"), result }
    };
    let lacks =
        |(api, version): &&(&str, ApiVersion)| !offered(api).contains(*version) && *api != ApiVersionsRequest::API;
    let absent = flow.used.iter().filter(|(api, _)| offered(api).lowest().is_none());
    let mut needs = Vec::from_iter(absent.chain(there.used.iter().filter(lacks)).map(need));
    if needs.is_empty() && last_resort {
        needs.extend(flow.used.iter().filter(|(api, _)| !there.has_used(api)).find(lacks).map(need));
    }
    let mut named = std::collections::BTreeSet::new();
    needs.retain(|need| named.insert(need.what.clone()));
    needs
}
