//! The samples that `matrix` and `certify client` run unless they are asked for more. Each is the same in every run.

use std::collections::BTreeSet;

use super::selection::loaded;
use super::{Failure, globs};
use crate::catalogue::{Catalogue, Sample, Selection};
use base::output;
use base::peer::Known;
use base::profile::{CORE, Edition, Profile};
use base::rows::Role;
use clients::sessions::{self, SessionCase};

/// The profiles of the default matrix. `configs` and `admin` have each version of DescribeConfigs and AlterConfigs.
const QUICK: [(Role, &str); 4] =
    [(Role::Broker, CORE), (Role::Broker, "configs"), (Role::Client, CORE), (Role::Client, "admin")];

/// Leaves brokers and clients only the checks of [`QUICK`], and the cases that a user wrote.
pub(super) fn keep_quick(cases: &Catalogue, has_written: bool, selected: &mut BTreeSet<String>) -> Result<(), Failure> {
    let bundled = match has_written {
        true => loaded(Catalogue::select(&Selection::of(Sample::Small)), &[])?.list(),
        false => cases.list(),
    };
    let named = |(role, name)| Edition::latest().of_role(role).filter(move |profile| profile.name == name);
    let quick = BTreeSet::from_iter(QUICK.into_iter().flat_map(named).flat_map(Profile::checks).map(|one| &*one.id));
    let before = selected.len();
    for case in bundled.iter().filter(|case| case.role != Role::Codec && !quick.contains(&*case.id)) {
        selected.remove(&case.id);
    }
    if selected.len() < before {
        output::tell(
            "brokers get the profiles core and configs, and clients core and admin; --peer or --all runs more",
        );
    }
    Ok(())
}

/// Leaves a client each profile, and the covering sample of the other sessions. Those of known deviations stay, so that their counts hold.
/// Sessions with traffic depend on timing, so no entry counts them.
pub(super) fn keep_covering(
    cases: &Catalogue,
    known: &[Known],
    selected: &mut BTreeSet<String>,
) -> Result<(), Failure> {
    let known = globs(&Vec::from_iter(known.iter().flat_map(|entry| entry.cases.clone())))?;
    let (of_profiles, before) = (BTreeSet::from_iter(Edition::latest().ids(Role::Client)), selected.len());
    for (case, version) in sessions::outside_of_sample(cases.sessions()).into_iter().flat_map(SessionCase::checks) {
        let id = case.head.id(version);
        if !of_profiles.contains(&*id) && (case.has_traffic() || !known.matches(&id)) {
            selected.remove(&id);
        }
    }
    if selected.len() < before {
        output::tell("the client gets each profile, and a sample of the other sessions; --case 'client/**' runs all");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_covering_sample_has_each_check_of_each_profile() {
        let cases = Catalogue::shared();
        let all =
            BTreeSet::from_iter(cases.sessions().flat_map(SessionCase::checks).map(|(case, at)| case.head.id(at)));
        let mut selected = all.clone();
        assert!(keep_covering(cases, &[], &mut selected).is_ok() && selected.len() < all.len());
        assert_eq!(Edition::latest().ids(Role::Client).find(|id| all.contains(*id) && !selected.contains(*id)), None);
    }

    #[test]
    fn the_quick_sample_has_core_and_each_version_of_the_two_config_apis() {
        let cases = Catalogue::shared();
        let mut selected = BTreeSet::from_iter(cases.list().into_iter().map(|case| case.id));
        assert!(keep_quick(cases, false, &mut selected).is_ok());
        for case in cases.list() {
            let has_version = || {
                let start = format!("{}/", case.id.rsplit_once('/').unwrap().0);
                selected.range(start.clone()..).next().is_some_and(|id| id.starts_with(&start))
            };
            let is_defined = |spec: &codec::MessageSpec| spec.valid_versions.contains(case.version);
            let spec = definitions::bundled().api(&case.api, codec::MessageKind::Request);
            let is_of_configs = ["DescribeConfigs", "AlterConfigs"].contains(&&*case.api);
            assert!(!is_of_configs || !spec.is_some_and(|spec| is_defined(spec)) || has_version(), "{}", case.id);
            assert!(case.role != Role::Codec || selected.contains(&case.id), "{}", case.id);
        }
        for check in [Role::Broker, Role::Client].into_iter().flat_map(|role| Edition::latest().core(role).checks()) {
            assert!(selected.contains(&check.id) || check.id.contains("/stress/"), "{}", check.id);
        }
    }
}
