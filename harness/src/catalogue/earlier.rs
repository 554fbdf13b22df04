//! The forms that cases had in earlier releases, from `vectors/earlier/`. Some cases are retired, and before 0.4.0 a
//! correction could change the input of an id. Only `rejudge` and `verify` use these forms, for old recordings.

use std::sync::LazyLock;

use cases::kebab;
use codec::ApiVersion;

use base::case::file::Head;
use base::case::{Lint, bundled, ledger};
use clients::calls::ClientCase;

type Load<C> = fn(&[(&str, &str)], &codec::Protocol) -> Result<Vec<C>, Vec<Lint>>;

/// Each file is loaded by itself, because several may have the same id.
fn load<C>(role: &str, load: Load<C>) -> Vec<C> {
    let files = bundled::texts(&format!("earlier/{role}")).into_iter();
    let cases =
        |file| load(&[file], definitions::bundled()).unwrap_or_else(|lints| unreachable!("it is tested: {lints:?}"));
    files.flat_map(cases).collect()
}

fn find<C: AsRef<Head>>(all: &'static [C], id: &str, version: ApiVersion, sends: &str) -> Option<&'static C> {
    all.iter().find(|case| case.as_ref().sends == sends && case.as_ref().id(version) == id)
}

/// The form of a broker's check that a recording with this `sends` was made with.
pub(crate) fn of_broker(id: &str, version: ApiVersion, sends: &str) -> Option<&'static brokers::Case> {
    static ALL: LazyLock<Vec<brokers::Case>> = LazyLock::new(|| {
        let mut all = load("broker", brokers::load_linted);
        for head in all.iter_mut().map(|case| &mut case.head) {
            head.origin = ledger::origin(&format!("broker/{}/{}", kebab(&head.api), head.slug)).unwrap_or_default();
        }
        all
    });
    find(&ALL, id, version, sends)
}

/// The same for a client's check.
pub(crate) fn of_client(id: &str, version: ApiVersion, sends: &str) -> Option<&'static ClientCase> {
    static ALL: LazyLock<Vec<ClientCase>> = LazyLock::new(|| load("client", clients::calls::load_linted));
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
        assert!(count > 0 && !load("client", clients::calls::load_linted).is_empty());
    }
}
