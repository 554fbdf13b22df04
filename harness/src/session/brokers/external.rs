//! Judges a user's broker. If the user's command starts it, a new process follows each one that is lost.

use std::collections::VecDeque;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use messages::owned::{DeleteTopicsRequest, Request as _};
use show::text::counted;

use super::{Check, OVERLAP, Queue, STARTS, Schedule, Turn, overlap};
use base::parallel::locked;
use base::peer::time_limit;
use base::rows::{Peer, Role};
use brokers::run::lease::Lease;
use brokers::run::{LiveBroker, Target, USED_TOPICS, forecast};
use brokers::{Case, Consent};

/// What the owner of a broker allows, apart from the consents.
#[derive(Clone, Copy, Default)]
pub(crate) struct Leeway<'l> {
    /// Whether the cases run that could harm other users.
    pub may_disrupt: bool,
    /// The most scratch topics at one time.
    pub most_topics: Option<usize>,
    /// Starts a new process, in place of one that is lost.
    pub replace: Option<&'l dyn Fn() -> anyhow::Result<Target>>,
}

/// The checks that have yet to run in parallel, each queue with its number of jobs.
type Phases<'s> = VecDeque<(Queue<'s>, usize)>;

impl<'s> Schedule<'s> {
    /// Runs up to `jobs` cases at once. Completes the `row` of the broker.
    pub fn judge_external(&self, mut target: Target, jobs: usize, leeway: Leeway, row: Peer) -> anyhow::Result<Peer> {
        let tell = |line: &str| self.session.warn(line);
        let (mut phases, mut unrestored) = (None, None);
        for start in 1.. {
            let lease = Lease::open_node(target, self.settings(self.session.plan.seed), &tell)?;
            let broker = lease.broker();
            broker.may_disrupt.set(leeway.may_disrupt);
            broker.most_topics.set(leeway.most_topics);
            self.follow(broker);
            let phases = phases.get_or_insert_with(|| self.phases(broker, jobs, leeway));
            broker.limit(self.session.time_limit(Role::Broker));
            let replace = leeway.replace.filter(|_| start < STARTS);
            let given_up = self.run_on(&lease, phases, Leeway { replace, ..leeway });
            let replace = replace.filter(|_| broker.is_gone() && broker.watch().failed_login().is_none());
            let left = if replace.is_some() { lease.close_for_successor() } else { lease.close() };
            unrestored = unrestored.or(left.unrestored);
            let why = match replace.map(|replace| (!self.session.stopped()).then(replace)) {
                Some(Some(Ok(next))) => {
                    target = next;
                    continue;
                }
                Some(Some(Err(error))) => Some(format!("{error:#}")),
                Some(None) => None,
                None => given_up.or(left.lost),
            };
            self.finish();
            return Ok(Peer {
                unrestored: unrestored.is_some(),
                why: unrestored.or(why),
                offers: self.offers(),
                ..row
            });
        }
        unreachable!("the last start has no successor")
    }

    fn phases(&self, broker: &LiveBroker, jobs: usize, leeway: Leeway) -> Phases<'s> {
        let writes = self.consents.contains(&Consent::Writes);
        if writes {
            self.tell_forecast(broker, jobs, leeway);
        }
        let phases = [(writes && jobs < OVERLAP).then_some((true, OVERLAP)), (jobs > 1).then_some((false, jobs))];
        phases.into_iter().flatten().map(|(is_sample, jobs)| (self.take_parallel(is_sample), jobs)).collect()
    }

    /// Runs checks on one process, until none is left or another process can take over. Returns the reason if the suite gave up.
    fn run_on(&self, lease: &Lease, phases: &mut Phases<'s>, leeway: Leeway) -> Option<String> {
        let (broker, target) = (lease.broker(), lease.target());
        let (may_start, at_work) = (|| leeway.replace.is_some(), AtomicUsize::new(1));
        let turn = |most| Turn { cases: 0, most, may_start: &may_start, at_work: &at_work };
        // The checks that were open at the last death show which of them caused it.
        let suspects = {
            let mut serial = locked(&self.serial);
            serial.make_contiguous().sort_by_key(|check| check.death.is_none());
            serial.iter().filter(|check| check.death.is_some()).count()
        };
        let (mut next, mut crashed) = (None, None);
        self.run_serial(broker, &mut next, turn(suspects));
        while !broker.is_gone()
            && let Some((checks, jobs)) = phases.pop_front()
        {
            let (open, unasked) = self.run_parallel(target, checks, jobs, leeway.most_topics);
            if open.is_empty() {
                locked(&self.serial).extend(unasked);
                continue;
            }
            phases.push_front((unasked, jobs));
            let (why, cases) = ("it stopped serving while cases ran in parallel", Vec::from_iter(open).join(","));
            broker.abandon(why);
            crashed = broker.watch().failed_login().is_none().then(|| {
                format!("{why}. Check the network. If the broker is down, restart it and run again with --jobs 1 --case '{{{cases}}}'")
            });
        }
        if !may_start() {
            locked(&self.serial).extend(phases.drain(..).flat_map(|(checks, _)| checks));
        }
        if leeway.most_topics.is_none_or(|most| most > 2 * OVERLAP) && !broker.is_gone() {
            let mut serial = locked(&self.serial);
            let tried =
                serial.iter_mut().filter_map(|check| Some((check.case, check.version, check.parallel.as_mut()?)));
            let seed = |job| self.session.plan.seed.wrapping_add(1 + job as u64);
            overlap::mark_limits(tried, |job| self.connect(target, seed(job)).ok());
        }
        let given_up = self.run_serial(broker, &mut next, turn(usize::MAX)).or(broker.lack_of_room());
        if let Some(check) = next {
            locked(&self.serial).push_front(check);
        }
        // A process whose memory runs away ends its turn early.
        if may_start() && !self.session.stopped() && !locked(&self.serial).is_empty() {
            broker.abandon("its memory kept growing");
        }
        crashed.or(given_up)
    }

    /// Says how long the run takes, how many topics it needs, and which rights are missing.
    fn tell_forecast(&self, broker: &LiveBroker, jobs: usize, leeway: Leeway) {
        let serial = locked(&self.serial);
        let runs = |check: &&Check| {
            let case = check.case;
            let is_allowed = case.needs().is_subset(&self.consents) && (leeway.may_disrupt || !case.may_harm_others());
            is_allowed && broker.advertised(&case.head.api).contains(check.version) != case.unadvertised
        };
        let cases = || serial.iter().filter(runs).map(|check| check.case);
        let topics_of = |case: &Case| case.topics(leeway.most_topics);
        let at_once = |case: &Case| match (self.can_run_in_parallel(case), topics_of(case)) {
            (false, _) => 1,
            (true, 0) => jobs,
            (true, topics) => leeway.most_topics.map_or(jobs, |most| jobs.min(most / topics)),
        };
        let distance = broker.distance();
        let time_of = |case| forecast::check_time(case, at_once(case), distance);
        let time: Duration = cases().map(time_of).sum();
        let of_one = cases().map(topics_of).max().unwrap_or(0);
        let of_all = jobs * (of_one + if jobs > 1 { USED_TOPICS } else { 0 });
        let topics = leeway.most_topics.map_or(of_all, |most| most.clamp(of_one.min(of_all), of_all));
        self.session.warn(&format!(
            "if they pass, the cases take about {} at {} ms round trips, and need up to {} at a time (--max-topics)",
            time_limit::told(time.max(Duration::from_secs(1))),
            distance.round_trip.as_millis(),
            counted(topics.min(cases().map(topics_of).sum()), "topic"),
        ));
        let ids = serial
            .iter()
            .filter(runs)
            .map(|check| (check.case.head.id(check.version), check.case, time_of(check.case)));
        self.notices.expect(ids);
        if of_one > 0 && broker.advertised(DeleteTopicsRequest::API).is_none() {
            self.session.warn("the broker has no DeleteTopics, so the topics of the cases stay");
        }
        // Without TLS and a login there is no user to grant rights to.
        if !broker.access().is_open() {
            for lack in broker.missing_rights() {
                self.session.warn(&format!("the user lacks {lack}: grant that, or the cases that need it do not run"));
            }
        }
    }
}
