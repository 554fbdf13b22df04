//! A broker case: a scripted conversation with a broker. `source` has the form of a file, and `load` reads that.

pub(crate) mod cluster;
pub mod configs;
pub mod consent;
pub mod expectations;
pub(crate) mod growth;
mod lint;
pub(crate) mod load;
pub mod reach;
pub mod rehearsal;
mod requisites;
mod sharing;
pub mod source;
pub(crate) mod template;
pub(crate) mod times;
pub(crate) mod varied;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::anyhow;
use codec::{ApiVersion, MessageKind, MessageSpec, VersionRange};
use messages::owned::{ListOffsetsRequest, Request as _};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use base::case::expect::{Expect, Path, map};
use base::case::file::Head;
pub use base::driver::consent::Consent;
use base::rows::{Level, Origin};

use crate::judge::environment;
use crate::stage;
pub use cluster::route_of;
pub use cluster::{Cluster, Recipient, Upset};
pub use source::Source;
pub(crate) use template::{Part, Template, texts_in};
pub use template::{VARIABLES, substitute, with_kept};

/// The option of `certify broker` that allows disruptive cases.
pub const ANY_WRITES: &str = "--allow-any-writes";

/// A broker case: a conversation that runs at each of the case's versions.
#[derive(Clone, Debug)]
pub struct Case {
    /// The fields that cases of all roles share.
    pub head: Head,
    /// Whether the case runs only at versions that the broker does not advertise.
    pub unadvertised: bool,
    /// The consent that the case declares.
    pub consent: Consent,
    /// The consents that the case's requests need according to `apis.toml`.
    pub needed: BTreeSet<Consent>,
    /// Configs of the scratch topic `$topic`, if the case has one.
    pub topic: Option<BTreeMap<String, String>>,
    /// The listener to test, if it is not the main listener.
    pub listener: Option<Listener>,
    /// The connection on which `$guest` is logged in. The guest has only the permissions that ACLs grant.
    pub guest: Option<usize>,
    /// A second connection of that user.
    pub other_guest: Option<usize>,
    /// Batches that are written into the scratch topic before the conversation.
    pub records: Vec<Json>,
    /// The setup that involves a coordinator.
    pub coordinated: Coordinated,
    /// Set if the case needs several nodes.
    pub cluster: Option<Cluster>,
    /// The broker configs that the case depends on, by name.
    pub configs: BTreeMap<String, configs::Need>,
    /// The conversation.
    pub steps: Vec<Step>,
    /// Cleanup requests. They are sent even if a step fails, and are not judged.
    pub finally: Vec<Step>,
    /// Alternative responses that are also accepted.
    pub variants: Vec<Variant>,
    /// An example value for each variable that is set from an earlier response.
    pub examples: BTreeMap<String, Json>,
    /// Each string of the case that contains a `$`, parsed.
    pub(crate) templates: BTreeMap<String, Template>,
    /// Whether it declares that it harms other users even on a correct broker. See also [`Case::may_harm_others`].
    pub is_disruptive: bool,
    /// The settings in which it runs.
    pub settings: BTreeSet<stage::Setting>,
    /// How the names `$group` and `$transaction` end.
    pub(crate) names_end: String,
    /// See [`Source::is_about_growth`].
    pub(crate) is_about_growth: bool,
}

impl Case {
    /// The variants of a step that apply after the variants with these notes.
    pub(crate) fn variants_after(&self, step: usize, notes: &[String]) -> Vec<&Variant> {
        let applies = |index: usize| !self.variants[index].follows || notes.contains(&self.variants[index - 1].note);
        let of_step =
            self.variants.iter().enumerate().filter(|(index, variant)| variant.step == step && applies(*index));
        of_step.map(|(_, variant)| variant).collect()
    }

    /// The name of the bundled case that it varies or runs in other settings, or else its own. A user's case has none.
    pub(crate) fn base_name(&self) -> Option<&str> {
        match &self.head.origin {
            Origin::Variation { base, .. } => Some(base),
            origin => origin.listed_name(&self.head.slug),
        }
    }

    /// The kind of its input, if no correct client sends that.
    pub fn input(&self) -> Option<&'static str> {
        let is_hostile = self.consent == Consent::Hostile;
        if self.is_varied() {
            is_hostile.then_some("values")
        } else {
            base::case::input::Input::of_case(&self.head, is_hostile)
        }
    }

    pub(crate) fn is_of_guest(&self, connection: usize) -> bool {
        [self.guest, self.other_guest].contains(&Some(connection))
    }

    /// Whether the suite looks for harm if the broker acknowledges a write that the case wants refused.
    pub(crate) fn probes_accepted_write(&self) -> bool {
        self.head.level != Level::Must && self.consent != Consent::Hostile
    }

    /// All consents that the case needs. A scratch topic or group always counts as a write.
    pub fn needs(&self) -> BTreeSet<Consent> {
        let given = (self.topic.is_some() || self.coordinated != Coordinated::default()).then_some(Consent::Writes);
        given.into_iter().chain([self.consent]).chain(self.needed.iter().copied()).collect()
    }

    /// Replaces each variable in `json` with an example value.
    pub fn example(&self, json: &Json) -> Json {
        let example = |name: &str| match name {
            "node" | "other_node" => "1",
            "topic_id" => "00000000-0000-0000-0000-000000000001",
            _ => "example",
        };
        map(json, &|text| self.template(text).value(&self.examples, &|name| example(name).to_owned()))
    }

    /// Returns a string of the case as it was parsed at load. Any other string is parsed now.
    pub(crate) fn template(&self, text: &str) -> Cow<'_, Template> {
        self.templates.get(text).map_or_else(|| Cow::Owned(Template::parse(text, &self.examples)), Cow::Borrowed)
    }

    /// The parts of all templates in a step's payload and expectation.
    pub(crate) fn parts_in(&self, step: &Step) -> Vec<Part> {
        let expected = step.expect.as_ref().map(Expect::to_json);
        let sent = if let Send::Value(json) = &step.send { Some(json) } else { None };
        let texts = sent.into_iter().chain(&expected).flat_map(texts_in);
        texts.flat_map(|text| self.template(text).into_owned().0).collect()
    }

    /// Whether the case sends a series of generated malformed requests.
    pub fn is_malformed(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.send, Send::Malformed))
    }

    /// Whether the case kills a node, so that no other case can run beside it.
    pub fn kills(&self) -> bool {
        self.steps.iter().any(|step| step.before.and_then(Upset::outage).is_some())
    }

    /// Whether it is about what a broker keeps when it starts again.
    pub fn restarts(&self) -> bool {
        self.steps.iter().any(|step| step.before.is_some_and(Upset::restarts))
    }

    /// Tells the given records, the pauses, the upsets and the requests that overlap.
    pub fn events(&self) -> base::rows::Events {
        /// A shorter pause only orders two requests.
        const NOTICEABLE_MS: u64 = 500;
        let of_step = |(number, step): (usize, &Step)| {
            let pause = (step.after_ms >= NOTICEABLE_MS).then(|| format!("{} s pass", step.after_ms as f64 / 1000.0));
            step.before.map(|upset| upset.told().to_owned()).into_iter().chain(pause).map(move |told| (number, told))
        };
        let records: usize = self.records.iter().filter_map(|batch| batch["Records"].as_array()).map(Vec::len).sum();
        let given = (records > 0).then(|| (0, format!("the topic has {}", show::text::counted(records, "record"))));
        let overlaps = (1..)
            .zip(self.steps.array_windows())
            .filter(|(_, [one, next])| one.pipelined && one.connection != next.connection);
        base::rows::Events {
            before: given.into_iter().chain((1..).zip(&self.steps).flat_map(of_step)).collect(),
            meanwhile: overlaps.map(|(number, [_, next])| (number, next.api.clone())).collect(),
        }
    }

    /// Whether the case needs that no user has a quota, which other cases give to their scratch users.
    pub fn minds_other_quotas(&self) -> bool {
        const ANY_NAME: i64 = 2;
        let Some(Step { send: Send::Value(body), .. }) = self.steps.first() else { return false };
        let filter = &body["Components"][0];
        filter["EntityType"] == "user" && filter["MatchType"] == ANY_NAME
    }

    /// How many nodes the case needs. A majority must outlive the one that it kills.
    pub(crate) fn nodes(&self) -> usize {
        let has_third =
            || self.uses("$bystander") || self.steps.iter().any(|step| step.to == Some(Recipient::Bystander));
        self.cluster.map_or(1, |_| if self.kills() && !self.restarts() || has_third() { 3 } else { 2 })
    }

    /// The SASL tokens that the case sends.
    pub(crate) fn tokens(&self) -> impl Iterator<Item = &Token> {
        self.steps.iter().filter_map(|step| if let Send::Token(token) = &step.send { Some(token) } else { None })
    }

    /// Whether a step or one of its variants names this error code in its expectation.
    pub(crate) fn expects(&self, index: usize, code: i16) -> bool {
        let variants = self.variants.iter().filter(|variant| variant.step == index).map(|variant| &variant.expect);
        self.steps[index].expect.iter().chain(variants).any(|expect| environment::names(expect, code.into()))
    }

    /// Whether a step or a cleanup step uses a variable, such as `$node`.
    pub(crate) fn uses(&self, variable: &str) -> bool {
        let name = variable.trim_start_matches('$');
        self.steps.iter().chain(&self.finally).any(|step| self.step_uses(step, name))
    }

    /// The same for one step, and a name without its `$`.
    pub(crate) fn step_uses(&self, step: &Step, name: &str) -> bool {
        self.parts_in(step).iter().any(|part| matches!(part, Part::Variable(own) if own == name))
    }

    /// Whether it writes or reads records, or asks about them.
    pub(crate) fn needs_log(&self) -> bool {
        let is_about_records = |step: &Step| {
            let message = |kind| definitions::bundled().api(&step.api, kind);
            let mut messages = [MessageKind::Request, MessageKind::Response].into_iter().filter_map(message);
            step.api == ListOffsetsRequest::API || messages.any(|spec| records::are_in(spec))
        };
        !self.records.is_empty() || self.steps.iter().any(is_about_records)
    }

    /// Whether it sends a request very often.
    pub fn soaks(&self) -> bool {
        self.steps.iter().any(|step| step.times > 1)
    }

    /// The versions that a step's request can have according to the definitions.
    pub(crate) fn versions_of(&self, step: &Step, request: &MessageSpec) -> impl Iterator<Item = ApiVersion> + use<> {
        let only = |version| VersionRange::new(version, version);
        let range = match step.version {
            StepVersion::Case => self.head.versions,
            StepVersion::Max => request.valid_versions.highest().map_or(VersionRange::NONE, only),
            StepVersion::Exact(version) => only(version),
        };
        range.iter()
    }

    /// The `certify broker` options that the case needs in addition to `consents`.
    pub fn lacking(&self, consents: &BTreeSet<Consent>) -> Vec<&'static str> {
        self.needs().difference(consents).filter_map(|consent| consent.option()).collect()
    }
}

impl AsRef<Head> for Case {
    fn as_ref(&self) -> &Head {
        &self.head
    }
}

/// A listener that a case tests. The suite does not log in automatically there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Listener {
    /// The listener requires a SASL login.
    Sasl,
    /// The listener uses TLS, but the suite sends plaintext.
    Tls,
    /// The listener requires a TLS client certificate, and the suite presents one.
    Certificate,
    /// The listener requires a TLS client certificate, but the suite does not present one.
    NoCertificate,
}

/// The setup that involves a coordinator. In a cluster, the run has to search for names that this broker coordinates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Coordinated {
    /// `$group` is an unused group id.
    pub group: bool,
    /// `$group` has the member `$member` in generation `$generation`.
    pub member: bool,
    /// `$transaction` is an unused transactional id.
    pub transaction: bool,
}

/// One request and its expected response.
#[derive(Clone, Debug)]
pub struct Step {
    /// API of the request.
    pub api: String,
    /// Version of the request.
    pub version: StepVersion,
    /// Header fields that override the defaults.
    pub header: Map<String, Json>,
    /// Overrides the header version.
    pub header_version: Option<i16>,
    /// The payload.
    pub send: Send,
    /// The number of bytes to remove from the end of the frame. The size prefix is adjusted.
    pub cut: usize,
    /// Bytes to append to the body. The size prefix includes them.
    pub append: Vec<u8>,
    /// Sent together with the next step's request, before anything is read.
    pub pipelined: bool,
    /// How often the request is sent, if that is more than once. `$round` counts from 1.
    pub times: u32,
    /// Whether the suite closes the connection once the request is sent.
    pub hang_up: bool,
    /// The zero-based index of the connection to use.
    pub connection: usize,
    /// The node that gets the request, if it is not the node under test.
    pub to: Option<Recipient>,
    /// What happens to the cluster before the request.
    pub before: Option<Upset>,
    /// Paths of the response values that later steps use, by variable name.
    pub keep: BTreeMap<String, Path>,
    /// The expected result, or `None` for a step that is not judged.
    pub expect: Option<Expect>,
    /// Retry the request for up to this many milliseconds until the response matches.
    pub within_ms: u64,
    /// Overrides the default response timeout.
    pub deadline_ms: Option<u64>,
    /// The delay before the request is sent, in milliseconds.
    pub after_ms: u64,
    /// Marks a precondition: if the response is well-formed but does not match, the case is `unsupported`.
    pub needs: bool,
    /// The level of a deviation in this step, if it is not that of the case.
    pub level: Option<Level>,
}

/// The version of a step's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepVersion {
    /// The version that the case runs at.
    Case,
    /// The highest version that both sides support.
    Max,
    /// A fixed version.
    Exact(ApiVersion),
}

/// The payload of a step.
#[derive(Clone, Debug)]
pub enum Send {
    /// A body in JSON. Strings may contain variables.
    Value(Json),
    /// Raw body bytes for each range of versions. The header is encoded as usual.
    Body(Vec<(VersionRange, Vec<u8>)>),
    /// Raw bytes, including the size prefix.
    Frame(Vec<u8>),
    /// The next token of a login.
    Token(Token),
    /// Many requests, each with one defect and on a new connection. The broker may answer in any way or not at all.
    Malformed,
}

/// A token of a SASL login.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Token {
    /// The mechanism.
    #[serde(rename = "token")]
    pub mechanism: String,
    /// The credential that is deliberately wrong, if any.
    pub wrong: Option<Wrongly>,
    /// Whether the token and its response have only a size prefix, as after SaslHandshake version 0.
    #[serde(default)]
    pub bare: bool,
}

/// A deliberately wrong credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Wrongly {
    /// There is no such user.
    User,
    /// The password or bearer token is wrong.
    Password,
}

/// An alternative response that is also accepted.
#[derive(Clone, Debug)]
pub struct Variant {
    /// The zero-based index of the step.
    pub step: usize,
    /// The Apache Kafka releases that answer this way. If `None`, the variant applies to every broker.
    pub releases: Option<Releases>,
    /// The accepted response.
    pub expect: Expect,
    /// A description of the difference, for the report.
    pub note: String,
    /// Whether it applies only after the variant before it.
    pub follows: bool,
}

/// A range of Apache Kafka releases, such as `2.4` or `1.1-3.9`. `3.9` includes every `3.9.x`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Releases {
    first: Vec<u32>,
    last: Vec<u32>,
}

impl Releases {
    pub(crate) fn parse(text: &str) -> anyhow::Result<Releases> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        match (numbers(first), numbers(last)) {
            (Some(first), Some(last)) => Ok(Releases { first, last }),
            _ => Err(anyhow!("releases {text:?} must look like \"2.4\" or \"1.1-3.9\"")),
        }
    }

    /// Whether the range includes a release such as `3.9.2`.
    pub fn contain(&self, release: &str) -> bool {
        numbers(release).is_some_and(|release| {
            let upper = release.get(..self.last.len()).unwrap_or(&release);
            self.first <= release && upper <= self.last.as_slice()
        })
    }
}

pub(crate) fn numbers(release: &str) -> Option<Vec<u32>> {
    release.split('.').map(|number| number.parse().ok()).collect()
}

/// The variable for the name of the unprivileged user.
pub(crate) const GUEST: &str = "guest";

/// The variable for bytes that nobody can guess, such as the password of a scratch user.
pub(crate) const SECRET: &str = "secret";

/// The variable that counts the requests of a step with `times`.
pub(crate) const ROUND: &str = "round";

/// The variables that [`Coordinated`] provides.
pub(crate) const GROUP: &str = "group";
pub(crate) const MEMBER: &str = "member";
pub(crate) const GENERATION: &str = "generation";
pub(crate) const TRANSACTION: &str = "transaction";
pub(crate) const OTHER_GROUP: &str = "other_group";
pub(crate) const OTHER_TRANSACTION: &str = "other_transaction";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    #[test]
    fn releases_contain_by_their_beginning() {
        let releases = Releases::parse("1.1-3.9").unwrap();
        assert!(["1.1.0", "2.4.1", "3.9.2"].iter().all(|release| releases.contain(release)));
        assert!(["1.0.9", "3.10.0", "4.0.0", "4"].iter().all(|release| !releases.contain(release)));
        assert!(Releases::parse("2.4").unwrap().contain("2.4.1"));
    }

    #[test]
    fn ids_hold_role_api_version_and_slug() {
        let cases = fixture::cases();
        let case =
            cases.iter().find(|case| case.head.slug == "unknown-topic" && case.head.api == "DescribeConfigs").unwrap();
        assert_eq!(case.head.id(ApiVersion(4)), "broker/describe-configs/v4/unknown-topic");
    }
}
