//! Lets cases go on at a lower version if a broker answers the highest versions of an API with malformed bytes. The cases
//! of that API report the fault, and other cases still test what they are about.

use codec::{AbsentFields, ApiVersion, MessageKind, Value};

use super::LiveBroker;
use crate::transcript::Why;
use base::api;

impl LiveBroker<'_> {
    /// Probes an API with its harmless request, after one of its responses was malformed. Returns whether the suite now
    /// uses a lower version. It does not if the probe's response is sound, because no other case would report the fault.
    pub(super) fn avoid_malformed_versions(&self, api: &str) -> bool {
        if self.quirks.versions.sound(api).is_some() {
            return false;
        }
        let Some(highest) = self.highest(api) else { return false };
        let versions = (0..=highest.0).rev().map(ApiVersion).filter(|version| self.advertised(api).contains(*version));
        let probed =
            versions.map(|version| (version, self.is_malformed(api, version))).find(|(_, is)| *is != Some(true));
        let sound =
            probed.filter(|(version, is)| *is == Some(false) && *version != highest).map(|(version, _)| version.0);
        if let Some(version) = sound {
            self.quirks.versions.note_sound(api, version);
        }
        sound.is_some()
    }

    /// Whether the response to the harmless request is malformed. `None` if there is no response, or no consent.
    fn is_malformed(&self, api: &str, version: ApiVersion) -> Option<bool> {
        let facts = api::named(api).filter(|facts| version.0 >= facts.harmless_request_from)?;
        let layout = self.protocol.layout(&self.protocol.api(api, MessageKind::Request)?.name, version).ok()?;
        let body = Value::from_json(&layout, &facts.harmless_request, AbsentFields::Drop).ok()?.to_json();
        match self.round_trip(self.encoded(api, version, &body).ok()?) {
            Ok(asked) => Some(asked.has_trailing_bytes),
            Err(failed) => (failed.why == Why::Misread).then_some(true),
        }
    }
}
