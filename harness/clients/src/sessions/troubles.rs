//! What can go wrong with one request: the network fails, or an error comes in one of its forms.

use codec::ErrorCode;
use messages::owned::{LeaveGroupRequest, Request as _};

use super::damage::Damage;
use super::errors::{Request, Row, UNASSIGNED};
use super::fault::{Effect, Fault, Lasts, error_name};
use super::plan::{Due, Plan};
use super::works::Work;
use super::{About, SessionCase};
use base::rows::{Level, word};

/// The client's timeout where a response never comes. The defaults of 30 s and more would take too long.
pub const REQUEST_TIMEOUT_MS: u64 = 2_000;

#[derive(Clone)]
pub struct Trouble {
    request: &'static Request,
    row: Option<&'static Row>,
    /// Its part of an id.
    pub slug: String,
    /// Its part of the sentence of a case.
    pub when: String,
    pub faults: Vec<Fault>,
    pub due: Due,
}

/// When an error comes.
#[derive(Clone, Copy, PartialEq)]
enum Moment {
    /// The request has no effect.
    Before,
    After,
    /// The request took effect, its response was lost, and the client sends it again.
    OnRetry,
}

impl Trouble {
    /// The client may also report the trouble, and the sentence of the case says so.
    pub fn or_reported(self) -> Trouble {
        Trouble { when: self.when.replace(deed(self.due), deed(Due::Either)), due: Due::Either, ..self }
    }

    /// Returns the case in which it strikes a session. The steps arm the faults.
    pub fn case(self, work: Work, plan: Plan) -> SessionCase {
        let Trouble { request, row, slug, when, faults, due } = self;
        let cite = row.map_or("guide:network", |row| row.cite.as_deref().unwrap_or("guide:error-codes"));
        let about = About::new(&request.api, cite);
        let has_error = |code| row.is_some_and(|row| row.code == code);
        // An application can do nothing about a coordinator that is not ready.
        let is_quiet = has_error(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS) && !due.may_end();
        // No broker does this today, so it harms nobody yet.
        let is_imagined = has_error(UNASSIGNED);
        let case = work.case(&about, (&slug, &when), Plan { is_quiet, ..with_faults(plan, faults, due) });
        let case = SessionCase { only_transactions: row.and_then(|row| row.transactions), ..case };
        if is_imagined { case.at_level(Level::Should) } else { case }
    }
}

pub fn with_faults(plan: Plan, faults: Vec<Fault>, due: Due) -> Plan {
    let plan = Plan { faults, due, ..plan };
    if plan.has_fault(|fault| fault.effect == Effect::Never) || plan.has_damage() {
        plan.with("request_timeout_ms", REQUEST_TIMEOUT_MS)
    } else {
        plan
    }
}

pub fn of_network(request: &'static Request, work: Work) -> impl Iterator<Item = Trouble> {
    let api = &*request.api;
    let all = [
        ("late", Effect::Late, true, "is answered late"),
        ("unanswered", Effect::Never, false, "gets no response"),
        ("closed", Effect::Close, false, "meets a closed connection"),
        ("unanswered-applied", Effect::Never, true, "is applied but gets no response"),
        ("closed-applied", Effect::Close, true, "is applied, and then the connection closes"),
    ];
    // A client cannot tell a closed connection during a login from a rejected login.
    let due = if work == Work::Login || api == LeaveGroupRequest::API { Due::Either } else { Due::Retry };
    all.into_iter().take(if request.writes { 5 } else { 3 }).map(move |(slug, effect, is_applied, what)| Trouble {
        request,
        row: None,
        slug: slug.to_owned(),
        when: format!(" if one {api} request {what}"),
        faults: vec![Fault { is_applied, ..Fault::new(api, effect) }],
        due,
    })
}

/// A damaged response, once or until the client reports it.
pub fn of_damage(request: &'static Request, damage: Damage, lasts: Lasts) -> Trouble {
    let (api, is_once) = (&*request.api, lasts == Lasts::Once);
    let (length, how_many) = if is_once { ("", "one") } else { ("-lasting", "each") };
    Trouble {
        request,
        row: None,
        slug: format!("damaged-{}{length}", word(damage)),
        when: format!("{} {how_many} {api} request gets a response {}", deed(Due::Either), damage.told()),
        faults: vec![Fault { lasts, ..Fault::new(api, Effect::Damage(damage)) }],
        due: Due::Either,
    }
}

/// Each error, once and lastingly, at each moment at which Apache Kafka can return it.
pub fn of_errors(request: &'static Request, work: Work) -> Vec<Trouble> {
    let mut troubles = Vec::new();
    for row in request.rows(work) {
        for moment in moments(row) {
            troubles.extend([Lasts::Once, lasting(request, row)].map(|lasts| of_error(request, row, moment, lasts)));
        }
    }
    troubles
}

/// Each error once, after the request took effect if it can come then.
pub fn of_each_code(request: &'static Request, work: Work) -> impl Iterator<Item = Trouble> {
    request.rows(work).map(move |row| {
        let moment = if row.after { Moment::After } else { Moment::Before };
        of_error(request, row, moment, Lasts::Once)
    })
}

/// Each retriable error that the table lets a client report. A client that retries spares its application the error.
pub fn of_retriable(request: &'static Request, work: Work) -> impl Iterator<Item = Trouble> {
    // No retry mends a damaged log, and a member that leaves has nobody to tell.
    let is_futile = |row: &Row| row.code == ErrorCode::CORRUPT_MESSAGE || request.api == LeaveGroupRequest::API;
    let rows =
        request.rows(work).filter(move |row| row.client == Due::Either && row.code.is_retriable() && !is_futile(row));
    rows.map(move |row| {
        let trouble = of_error(request, row, Moment::Before, Lasts::Once);
        let when = format!(", and retries in silence if {} gets {} once", request.api, error_name(row.code.0));
        Trouble { slug: format!("retries-{}", trouble.slug), when, due: Due::Retry, ..trouble }
    })
}

/// A lost connection, and for each thing that a client does about errors the one with the lowest code.
pub fn typical(request: &'static Request, work: Work) -> Vec<Trouble> {
    let mut troubles = Vec::from_iter(of_each_code(request, work));
    troubles.sort_by_key(|trouble| trouble.row.map(|row| (row.client as u8, row.code)));
    troubles.dedup_by_key(|trouble| trouble.row.map(|row| row.client));
    troubles.extend(of_network(request, work).last());
    troubles
}

fn moments(row: &Row) -> impl Iterator<Item = Moment> {
    let all = [(Moment::Before, true), (Moment::After, row.after), (Moment::OnRetry, row.on_retry)];
    all.into_iter().filter_map(|(moment, is_possible)| is_possible.then_some(moment))
}

fn lasting(request: &Request, row: &Row) -> Lasts {
    // A client that leaves has nobody left to tell.
    let is_to_tell = row.code == ErrorCode::UNKNOWN_SERVER_ERROR && request.api != LeaveGroupRequest::API;
    if row.client == Due::Report || is_to_tell {
        Lasts::UntilReported
    } else if row.is_mended_by_client() {
        Lasts::Times(3)
    } else {
        Lasts::SPELL
    }
}

/// What a client does, as a part of the sentence of a case.
fn deed(due: Due) -> &'static str {
    match due {
        Due::Retry => ", and retries if",
        Due::Refresh => ", and finds the new leader or coordinator if",
        Due::Rejoin => ", and joins again if",
        Due::Abort => ", and can abort and go on if",
        Due::Report => ", and reports the error if",
        Due::Either => ", and retries or reports the error if",
    }
}

fn of_error(request: &'static Request, row: &'static Row, moment: Moment, lasts: Lasts) -> Trouble {
    let (api, name) = (&*request.api, error_name(row.code.0));
    // The table speaks of one error, or of one that lasts if it has to be reported. An id names only the other form.
    let (length, how_long) = match (row.client == Due::Report, lasts == Lasts::Once) {
        (true, true) => ("-once", " once"),
        (false, false) => ("-lasting", " again and again"),
        _ => ("", ""),
    };
    let (time, although) = match moment {
        Moment::Before => ("", ""),
        Moment::After => ("-applied", " is applied but"),
        Moment::OnRetry => ("-on-retry", " is applied, loses its response, and then"),
    };
    let due = if length.is_empty() && moment != Moment::OnRetry { row.client } else { Due::Either };
    let fault = Fault {
        is_applied: moment == Moment::After,
        lasts,
        since: row.since,
        change: row.behind(),
        ..Fault::new(api, Effect::Error(row.code.0))
    };
    Trouble {
        request,
        row: Some(row),
        slug: format!("{}{length}{time}", name.to_lowercase().replace(['_', ' '], "-")),
        when: format!("{} {api}{although} gets {name}{how_long}", deed(due)),
        faults: if moment == Moment::OnRetry { fault.on_retry() } else { vec![fault] },
        due,
    }
}
