//! The messages between a client and a broker, as a proxy between them saw them.

use std::collections::HashMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::proxy::text::about;
use crate::proxy::{Event, Proxy, What};
use base::capture;
use base::parallel::locked;
use base::private::arguments;
use base::wire::connection::Received;
use base::wire::private::{hear, hide};
use base::wire::watch::Watch;
use base::writer::{Draft, Kind};
use brokers::run::Target;
use codec::MessageKind;

/// How long to wait for the last events of a scenario.
const SETTLE: Duration = Duration::from_millis(50);
/// The maximum number of message bytes kept for each scenario. Further messages leave a gap in the capture.
const BYTES: usize = 32 << 20;

pub(super) struct Traffic {
    proxy: Proxy,
    /// The events, and the size of their messages.
    noted: Arc<Mutex<(Vec<Event>, usize)>>,
}

impl Traffic {
    /// Starts a proxy that keeps the first `most` events of each scenario.
    pub fn start(target: &Target, most: usize) -> anyhow::Result<Traffic> {
        let noted: Arc<Mutex<(Vec<Event>, usize)>> = Arc::default();
        let shared = noted.clone();
        let requests = Requests { watch: target.access.security.watch.clone(), open: Mutex::default() };
        let listener = Box::new(move |mut event: Event| {
            requests.follow(&event);
            let (noted, size) = &mut *locked(&shared);
            if noted.len() == most {
                return;
            }
            if let What::Frame { by_client, bytes, .. } = &event.what {
                let (by_client, count) = (*by_client, bytes.len());
                if *size + count > BYTES {
                    event.what = What::Unread { by_client, count };
                } else {
                    *size += count;
                }
            }
            noted.push(event);
        });
        Ok(Traffic { proxy: Proxy::before(target, true, listener)?, noted })
    }

    /// Where a client connects.
    pub fn bootstrap(&self) -> String {
        self.proxy.address().to_string()
    }

    /// Ends a scenario, and returns its events. They go only into files, so they have stand-ins for the user's names.
    pub fn take(&self) -> Vec<Event> {
        std::thread::sleep(SETTLE);
        self.proxy.settle();
        let mut events = std::mem::take(&mut *locked(&self.noted)).0;
        let kind = |by_client| if by_client { MessageKind::Request } else { MessageKind::Response };
        for event in &events {
            if let What::Frame { by_client, api: Some(api), bytes } = &event.what {
                hear(kind(*by_client), *api, bytes);
            }
        }
        for event in &mut events {
            event.broker.set_ip(Ipv4Addr::LOCALHOST.into());
            if let What::Frame { by_client, api, bytes } = &mut event.what {
                hide(kind(*by_client), *api, bytes);
            }
        }
        events
    }
}

/// Shows the broker's responses to its watch, so that a client's retry hides no breach of the protocol.
struct Requests {
    watch: Watch,
    /// The requests without a response, by connection, the oldest first. Only their headers are kept.
    open: Mutex<HashMap<usize, Vec<Vec<u8>>>>,
}

impl Requests {
    /// The size, the API key, the version and the correlation id.
    const HEADER: usize = 12;

    fn follow(&self, event: &Event) {
        let mut open = locked(&self.open);
        let deviates = event.remarks.iter().any(|remark| remark.deviates);
        match (&event.what, open.get_mut(&event.connection)) {
            (What::Opened, _) => drop(open.insert(event.connection, Vec::new())),
            (What::Frame { by_client: true, api: Some(_), bytes }, Some(requests)) if !deviates => {
                requests.extend(bytes.get(..Requests::HEADER).map(<[u8]>::to_vec));
            }
            (What::Frame { by_client: false, bytes, .. }, Some(requests)) if !requests.is_empty() => {
                // Some requests have no response.
                let own = requests.iter().position(|request| request.get(8..) == bytes.get(4..8)).unwrap_or(0);
                if deviates {
                    self.watch.check(&requests[own], &Received::Frame(bytes.clone()));
                }
                requests.remove(own);
            }
            // After a faulty request, the broker may answer in any way.
            _ => drop(open.remove(&event.connection)),
        }
    }
}

/// The proxy's remarks, each after the message that it is about.
pub(super) fn remarks(events: &[Event]) -> impl Iterator<Item = String> {
    events
        .iter()
        .flat_map(|event| event.remarks.iter().map(|remark| format!("{}: {}", about(&event.what), remark.what)))
}

/// Writes the events of a client's scenario with a broker to a capture file, and returns the file name.
pub(super) fn save(out: &Path, [client, broker, scenario]: [&str; 3], events: &[Event]) -> anyhow::Result<String> {
    let file = format!("{client}--{}--{scenario}.pcap", arguments::address(broker).replace([':', '/'], "-"));
    let fill = |file: &mut dyn std::io::Write| {
        let mut writer = capture::Writer::new(file)?;
        events.iter().try_for_each(|event| event.write(&mut writer))
    };
    Draft::new(&out.join(&file), Kind::Capture, fill)?.publish()?;
    Ok(file)
}
