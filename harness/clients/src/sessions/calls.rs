//! Crosses the calls of an application with the troubles of the request that each waits for. The usual work already does
//! that for a flush, a commit, and the end of a flushed transaction.

use messages::owned::{
    ConsumerGroupHeartbeatRequest, FetchRequest, LeaveGroupRequest, ListOffsetsRequest, OffsetCommitRequest,
    OffsetFetchRequest, ProduceRequest, Request as _,
};

use super::fault::LATE_ERROR_MS;
use super::plan::Step::{self, *};
use super::plan::{Due, Lookup, Plan, Who};
use super::troubles::{self, Trouble};
use super::works::{ABORT, COMMIT, Work};
use super::{About, SessionCase, errors};
use base::peer::session::Feature;

/// A session that arms its faults right before one call.
struct Call {
    name: &'static str,
    work: Work,
    api: &'static str,
    plan: Plan,
}

impl Call {
    fn new(name: &'static str, work: Work, api: &'static str, steps: &[Step]) -> Call {
        Call { name, work, api, plan: Plan { steps: [&work.start(), steps].concat(), ..work.blank() } }
    }

    fn needing(self, feature: Feature) -> Call {
        Call { plan: self.plan.needing(feature), ..self }
    }

    fn when(&self) -> String {
        format!(", and keeps the promise of the call \"{}\"", self.name.replace('-', " "))
    }

    fn calm(&self) -> SessionCase {
        let about = About::new(self.api, "guide:network");
        self.work.case(&about, (&format!("in-{}", self.name), &self.when()), self.plan.clone())
    }

    /// An error comes late, so that the call is waiting for it.
    fn with(&self, mut trouble: Trouble) -> SessionCase {
        trouble.slug = format!("in-{}-{}", self.name, trouble.slug);
        trouble.when = self.when() + &trouble.when;
        for fault in trouble.faults.iter_mut().filter(|fault| fault.error().is_some()) {
            fault.delay_ms = Some(LATE_ERROR_MS);
        }
        // A call may fail if its member has lost its partitions.
        if trouble.due == Due::Rejoin {
            trouble = trouble.or_reported();
        }
        trouble.case(self.work, self.plan.clone())
    }

    /// The cases without trouble, with a late response, and with the typical troubles that the table has for `work`.
    fn typical(&self, work: Work) -> Vec<SessionCase> {
        let request = errors::request(self.api);
        let all = troubles::of_network(request, work).take(1).chain(troubles::typical(request, work));
        all.map(|trouble| self.with(trouble)).chain([self.calm()]).collect()
    }

    /// Like `typical`, with every code. A look-up has its own handling of errors.
    fn all(&self, work: Work) -> Vec<SessionCase> {
        let request = errors::request(self.api);
        let all = troubles::of_network(request, work).chain(troubles::of_each_code(request, work));
        all.map(|trouble| self.with(trouble)).chain([self.calm()]).collect()
    }
}

fn of_producers() -> Vec<SessionCase> {
    let finish = Call::new("finish", Work::Idempotent, ProduceRequest::API, &[Arm, Send, Finish]);
    let mut cases = finish.needing(Feature::Finish).typical(Work::Idempotent);
    for (work, transaction) in [(Work::Commit, COMMIT), (Work::Abort, ABORT)] {
        let steps = [Arm, TransactUnflushed(transaction), Transact(COMMIT)];
        let end = Call::new("unflushed-end", work, ProduceRequest::API, &steps);
        cases.extend(end.needing(Feature::EndUnflushed).typical(Work::Commit));
    }
    cases
}

/// The consumer changes its mind while it has a fetch under way.
fn of_fetches() -> Vec<SessionCase> {
    let fetches = [Arm, Append, Append, AwaitFaults];
    let seeks = [&fetches[..], &[Seek(1), Drain, Append, Drain]].concat();
    let pauses = [&fetches[..], &[SetPaused(true), Append, Drain, Linger(600), SetPaused(false), Drain]].concat();
    let seek = Call::new("seek", Work::Consumer, FetchRequest::API, &seeks).needing(Feature::Seek);
    let pause = Call::new("pause", Work::Consumer, FetchRequest::API, &pauses).needing(Feature::Pause);
    let position =
        Call::new("position", Work::Consumer, FetchRequest::API, &[Append, Pause(300), LookUp(Lookup::Position)]);
    let position = position.needing(Feature::Position).calm();
    [seek, pause].iter().flat_map(|call| call.typical(Work::Consumer)).chain([position]).collect()
}

/// A member that has settled looks up an offset, and again after that has changed.
fn at_work(name: &'static str, work: Work, api: &'static str, lookup: Lookup) -> Call {
    Call::new(name, work, api, &[Append, Arm, LookUp(lookup), Settle, Append, LookUp(lookup)]).needing(lookup.feature())
}

/// A new member looks up an offset while it waits for the same answer itself.
fn at_start(name: &'static str, work: Work, api: &'static str, lookup: Lookup) -> Call {
    let who = Who::Consumer;
    let steps =
        vec![Arm, Append, Append, Open(who), Subscribe(who), AwaitFaults, LookUp(lookup), Settle, LookUp(lookup)];
    let mut plan = Plan { steps, partitions: 1, ..work.blank() }.needing(lookup.feature());
    // Only a member without an offset asks for the start of the log.
    if api == ListOffsetsRequest::API {
        plan.committed.clear();
    }
    Call { name, work, api, plan }
}

fn of_lookups(work: Work) -> Vec<SessionCase> {
    let (of_group, of_log) = (OffsetFetchRequest::API, ListOffsetsRequest::API);
    let mut cases = vec![at_work("position", work, of_group, Lookup::Position).calm()];
    cases.extend(at_work("committed", work, of_group, Lookup::Committed).all(work));
    cases.extend(at_start("early-committed", work, of_group, Lookup::Committed).all(work));
    cases.extend(at_work("end-offset", work, of_log, Lookup::EndOffset).all(Work::Group));
    cases.extend(at_start("early-end-offset", work, of_log, Lookup::EndOffset).typical(Work::Group));
    let position = at_start("early-position", work, of_group, Lookup::Position);
    for trouble in troubles::typical(errors::request(of_group), work) {
        // The application may not have been told of its partitions yet.
        cases.push(position.with(trouble.or_reported()));
    }
    cases
}

fn of_closing(work: Work, api: &'static str) -> Vec<SessionCase> {
    let mut cases = Call::new("close", work, api, &[Arm, Leave]).typical(work);
    let work = if work == Work::NewMember { Work::NewGroup } else { work };
    // Some libraries count records as processed only when the next poll begins.
    let steps = vec![Append, Append, Open(Who::Consumer), Subscribe(Who::Consumer), Drain, Linger(100), Arm, Leave];
    // Only the close commits.
    let plan = Plan { steps, ..work.blank() }.committing_every(300_000);
    cases.extend(Call { name: "close", work, api: OffsetCommitRequest::API, plan }.typical(work));
    cases
}

pub fn cases() -> Vec<SessionCase> {
    let all = [
        of_producers(),
        of_fetches(),
        of_lookups(Work::Group),
        of_lookups(Work::NewGroup),
        of_closing(Work::Group, LeaveGroupRequest::API),
        of_closing(Work::NewMember, ConsumerGroupHeartbeatRequest::API),
    ];
    all.into_iter().flatten().collect()
}
