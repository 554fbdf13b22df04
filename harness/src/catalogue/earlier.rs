//! The forms that cases had in earlier releases, from `vectors/earlier/`. Before 0.4.0, a correction could change the
//! input of an id. Only `rejudge` and `verify` use these forms, for the recordings of those releases.

use std::sync::LazyLock;

use codec::ApiVersion;

use base::case::file::Head;
use base::case::{Lint, bundled};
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
    static ALL: LazyLock<Vec<brokers::Case>> = LazyLock::new(|| load("broker", brokers::load_linted));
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
    fn each_earlier_form_loads() {
        assert!(
            !load("broker", brokers::load_linted).is_empty() && !load("client", clients::calls::load_linted).is_empty()
        );
    }
}
