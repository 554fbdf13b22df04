//! Keeps the cases of a version as they are when a Kafka release adds a later one.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use codec::{ApiVersion, MessageSpec, VersionRange};

/// The first release whose newest versions got cases of their own.
const FIRST_RELEASE: &str = "4.4.0";

/// The highest version in each release since then, by API key.
static HIGHEST: LazyLock<BTreeMap<i16, Vec<ApiVersion>>> = LazyLock::new(|| {
    let mut highest: BTreeMap<i16, Vec<ApiVersion>> = BTreeMap::new();
    let releases = definitions::releases().into_iter().skip_while(|(release, _)| *release != FIRST_RELEASE);
    for (key, range) in releases.flat_map(|(_, apis)| apis) {
        highest.entry(key).or_default().extend(range.parse().ok().and_then(VersionRange::highest));
    }
    highest
});

/// The versions of a message that are or were its newest, by `schemas/releases.txt` and in ascending order. A case that is
/// only worth its cost at the newest version exists at each of them, so that no id vanishes.
pub fn once_newest(spec: &MessageSpec) -> Vec<ApiVersion> {
    let released = spec.api_key.and_then(|key| HIGHEST.get(&key.0)).map_or(&[][..], Vec::as_slice);
    let was_newest =
        |version: &ApiVersion| released.contains(version) || Some(*version) == spec.valid_versions.highest();
    spec.valid_versions.iter().filter(was_newest).collect()
}

/// The definition as it was when `version` got its cases. Later fields and tags would change their bytes.
pub(crate) fn as_of(spec: &Arc<MessageSpec>, version: ApiVersion) -> Arc<MessageSpec> {
    let newest = once_newest(spec).into_iter().find(|newest| newest.0 >= version.0);
    let Some(newest) = newest.filter(|newest| Some(*newest) != spec.valid_versions.highest()) else {
        return spec.clone();
    };
    let versions = spec.valid_versions.intersect(VersionRange::new(ApiVersion(0), newest));
    let mut earlier = MessageSpec { valid_versions: versions, ..MessageSpec::clone(spec) };
    for fields in earlier.structs.values_mut().map(|structure| &mut structure.fields).chain([&mut earlier.fields]) {
        fields.retain(|field| !field.versions.intersect(versions).is_none());
    }
    earlier.into()
}
