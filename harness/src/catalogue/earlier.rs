//! Loads the [earlier forms](base::stored::forms) of cases with the loader of each role.

use std::sync::LazyLock;

use cases::kebab;
use codec::ApiVersion;

use base::case::ledger;
use base::rows::Role;
use base::stored::forms::{find, load};
use clients::calls::ClientCase;

/// The form of a broker's check that a recording with this `sends` was made with.
pub(crate) fn of_broker(id: &str, version: ApiVersion, sends: &str) -> Option<&'static brokers::Case> {
    static ALL: LazyLock<Vec<brokers::Case>> = LazyLock::new(|| {
        let mut all = load(Role::Broker, brokers::load_linted);
        for head in all.iter_mut().map(|case| &mut case.head) {
            head.origin = ledger::origin(&format!("broker/{}/{}", kebab(&head.api), head.slug)).unwrap_or_default();
        }
        all
    });
    find(&ALL, id, version, sends)
}

/// The same for a client's check.
pub(crate) fn of_client(id: &str, version: ApiVersion, sends: &str) -> Option<&'static ClientCase> {
    static ALL: LazyLock<Vec<ClientCase>> = LazyLock::new(|| load(Role::Client, clients::calls::load_linted));
    find(&ALL, id, version, sends)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_case_that_was_retired_without_a_successor_has_its_last_form() {
        let gone = ledger::retired().filter(|(_, entry)| entry.content == ledger::Content::Retired(None));
        let mut count = 0;
        for (key, entry) in gone {
            for (id, (version, sent)) in entry.ids(key).zip(&entry.sent) {
                assert!(of_broker(&id, ApiVersion(*version), &sent.recorded_as[0]).is_some(), "{id}");
                count += 1;
            }
        }
        assert!(count > 0 && !load(Role::Client, clients::calls::load_linted).is_empty());
    }
}
