//! Sessions without trouble that prepare a process for its cases.

use codec::ApiVersion;
use messages::owned::{MetadataRequest, Request as _};

use super::judge::judge;
use super::plan::{Plan, Step, Who};
use super::run::{Abilities, run};
use super::works::Work;
use super::{About, errors};
use base::peer::session::Ask;
use base::rows::Verdict;

/// Runs a short session of each kind, so that no case pays for loading the client's code. Returns whether the client
/// got through them.
pub fn warm_up(abilities: &Abilities, ask: Ask) -> bool {
    let producer = vec![Step::Open(Who::Producer), Step::Send, Step::Flush];
    let consumer = vec![Step::Append, Step::Open(Who::Consumer), Step::Assign(0), Step::Drain];
    [(Work::Producer, producer), (Work::Consumer, consumer)].into_iter().all(|(work, steps)| {
        let about = About::new(MetadataRequest::API, "");
        let version = ApiVersion(errors::request(about.api).version);
        let case = about.case(("", ""), String::new(), Plan { steps, ..work.blank() });
        let record = run(&case, version, abilities, ask);
        matches!(judge(&case, version, &record).verdict, Verdict::Pass | Verdict::Unsupported)
    })
}
