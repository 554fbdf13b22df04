//! Tells the user of a limit of the broker as soon as the run meets it.

use std::collections::HashMap;
use std::sync::Mutex;

use base::parallel::locked;
use base::peer::time_limit;
use brokers::Case;
use brokers::run::LiveBroker;

#[derive(Default)]
pub(super) struct Notices(Mutex<State>);

#[derive(Default)]
struct State {
    /// How many partitions each check that is still to come creates and deletes.
    partitions: HashMap<String, u32>,
    has_told_quota: bool,
    has_told_room: bool,
}

impl Notices {
    /// Notes the checks of the run, each with its id.
    pub fn expect<'c>(&self, checks: impl Iterator<Item = (String, &'c Case)>) {
        locked(&self.0).partitions = checks.map(|(id, case)| (id, 2 * case.partitions())).collect();
    }

    /// Returns what there is to say after a check.
    pub fn after(&self, id: &str, broker: &LiveBroker) -> Vec<String> {
        let (mut state, mut lines) = (locked(&self.0), Vec::new());
        state.partitions.remove(id);
        if let Some(each) = broker.quota().time_per_partition().filter(|_| !state.has_told_quota) {
            state.has_told_quota = true;
            lines.push(format!(
                "a quota lets the suite create or delete about {:.0} partitions a minute, so the cases take about {} more. \
                 That does not count against the time limit",
                60.0 / each.as_secs_f64().max(0.001),
                time_limit::told(each * state.partitions.values().sum::<u32>()),
            ));
        }
        if let Some(lack) = broker.lack_of_room().filter(|_| !state.has_told_room) {
            state.has_told_room = true;
            lines.push(lack);
        }
        lines
    }
}
