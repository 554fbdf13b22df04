//! The versions at which sessions run: that of `vectors/client-errors.toml`, and each that a later Kafka release adds.

use codec::{ApiVersion, MessageKind, Protocol, VersionRange};
use messages::owned::{EndTxnRequest, Request as _};

use super::SessionCase;
use crate::server::model;

/// The versions of an API that the suite's server can offer.
pub fn of_server(protocol: &Protocol, api: &str) -> VersionRange {
    model::advertised(protocol).find(|(name, _)| name == api).map_or(VersionRange::NONE, |(_, versions)| versions)
}

/// Returns the case for the versions of its API that came after the first release with cases, if there are any.
pub fn at_later_versions(protocol: &Protocol, case: &SessionCase) -> Option<SessionCase> {
    let request = protocol.api(&case.head.api, MessageKind::Request)?;
    let (first, newest) = (*cases::once_newest(request).first()?, request.valid_versions.highest()?);
    // Only transaction version 2 has the later versions of EndTxn.
    if first == newest
        || case.plan.release.is_some()
        || !case.plan.dialect.caps.is_empty()
        || case.head.api == EndTxnRequest::API && !case.plan.has_new_transactions
    {
        return None;
    }
    let mut later = case.clone();
    later.head.versions =
        VersionRange::new(ApiVersion(first.0 + 1), newest).intersect(of_server(protocol, &case.head.api));
    (!later.head.versions.is_none()).then_some(later)
}
