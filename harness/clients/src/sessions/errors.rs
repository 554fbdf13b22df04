//! The errors that Apache Kafka can return to each request, from `vectors/client-errors.toml`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use codec::ErrorCode;
use serde::Deserialize;

use super::part::Part;
use super::plan::Due;
use super::works::Work;
use crate::server::model::Change;
use base::case::bundled;

pub const FILE: &str = "client-errors.toml";

/// A code that no release has. It stands for those that a later one will add.
pub const UNASSIGNED: ErrorCode = ErrorCode(999);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    parts: BTreeMap<Part, Vec<String>>,
    request: Vec<Request>,
}

/// The head of the file explains the keys.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    pub api: String,
    pub version: i16,
    #[serde(rename = "in")]
    pub works: Vec<Work>,
    #[serde(default)]
    pub writes: bool,
    #[serde(default)]
    pub errors: Vec<Row>,
    #[cfg_attr(not(test), expect(dead_code, reason = "it is for readers, and a test checks it"))]
    pub listed_in: Vec<String>,
    #[serde(default)]
    #[cfg_attr(not(test), expect(dead_code, reason = "it is for readers, and a test checks it"))]
    pub never: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Row {
    #[serde(deserialize_with = "by_name")]
    pub code: ErrorCode,
    pub client: Due,
    #[serde(default)]
    pub after: bool,
    #[serde(default)]
    pub on_retry: bool,
    #[serde(default)]
    pub since: i16,
    pub transactions: Option<u8>,
    only: Option<Vec<Work>>,
    pub cite: Option<String>,
}

pub fn named(name: &str) -> Option<ErrorCode> {
    (-1..UNASSIGNED.0).map(ErrorCode).find(|code| code.name() == Some(name))
}

fn by_name<'de, D: serde::Deserializer<'de>>(from: D) -> Result<ErrorCode, D::Error> {
    let name = String::deserialize(from)?;
    named(&name).ok_or_else(|| serde::de::Error::custom(format!("there is no error {name}")))
}

static TABLE: LazyLock<Table> = LazyLock::new(|| {
    let table: Table = toml::from_str(bundled::text(FILE)).expect("a test reads the table");
    Table { request: table.request.into_iter().map(Request::with_unexpected_errors).collect(), ..table }
});

pub fn table() -> &'static [Request] {
    &TABLE.request
}

/// The part of a request that an error is about, unless that is all of it.
pub fn part_of(code: ErrorCode) -> Option<Part> {
    let lists = |names: &[String]| names.iter().any(|name| Some(&**name) == code.name());
    TABLE.parts.iter().find(|(_, names)| lists(names)).map(|(part, _)| *part)
}

pub fn find(api: &str) -> Option<&'static Request> {
    table().iter().find(|request| request.api == api)
}

pub fn request(api: &str) -> &'static Request {
    find(api).expect("the table has each request of a session")
}

impl Request {
    /// Any request can fail at any point for an unknown reason, or for one that is newer than the client.
    fn with_unexpected_errors(mut self) -> Request {
        for code in [ErrorCode::UNKNOWN_SERVER_ERROR, UNASSIGNED] {
            if self.errors.iter().all(|row| row.code != code) {
                self.errors.push(Row { code, client: Due::Either, after: self.writes, ..Row::default() });
            }
        }
        self
    }

    /// The errors that a kind of session can get.
    pub fn rows(&self, work: Work) -> impl Iterator<Item = &Row> {
        self.errors.iter().filter(move |row| row.only.as_ref().unwrap_or(&self.works).contains(&work))
    }

    /// The same for a workload, in which a member of a KIP-848 group also joins.
    pub fn rows_under_traffic(&self, work: Work) -> impl Iterator<Item = &Row> {
        self.rows(work).chain((work == Work::NewMember).then(|| self.rows(Work::NewGroup)).into_iter().flatten())
    }
}

impl Row {
    /// The state of the cluster that makes the error true. A client that only sends its request again gets nowhere.
    pub fn behind(&self) -> Option<Change> {
        use ErrorCode as E;
        Some(match self.code {
            E::NOT_COORDINATOR | E::COORDINATOR_NOT_AVAILABLE if self.client == Due::Refresh => {
                Change::MoveCoordinators
            }
            _ if self.client == Due::Refresh => Change::MoveLeaders,
            E::UNKNOWN_MEMBER_ID | E::FENCED_MEMBER_EPOCH => Change::Evict,
            E::ILLEGAL_GENERATION | E::REBALANCE_IN_PROGRESS | E::STALE_MEMBER_EPOCH => Change::Rebalance,
            E::PRODUCER_FENCED | E::INVALID_PRODUCER_EPOCH => Change::Fence,
            E::FETCH_SESSION_ID_NOT_FOUND | E::INVALID_FETCH_SESSION_EPOCH => Change::ForgetFetchSessions,
            E::UNKNOWN_PRODUCER_ID => Change::ForgetProducers,
            _ => return None,
        })
    }

    /// Whether the client's own next step ends the error, as a new join does. It can then come again, but cannot last.
    pub fn is_mended_by_client(&self) -> bool {
        self.client != Due::Refresh && self.behind().is_some() || self.code == ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
    }
}
