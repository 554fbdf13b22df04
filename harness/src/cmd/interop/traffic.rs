//! The messages between a client and a broker, as a proxy between them saw them.

use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::brokers::live::Target;
use crate::cmd::proxy::about;
use crate::parallel::locked;
use crate::proxy::{Event, Proxy, What};
use crate::{capture, files};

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
        let listener = Box::new(move |mut event: Event| {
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
        let Some(address) = target.addresses.first() else { anyhow::bail!("the broker has no address") };
        let host = target.host.clone().unwrap_or_else(|| address.ip().to_string());
        let (broker, listen) = ((&*host, address.port()), (Ipv4Addr::LOCALHOST, 0).into());
        let proxy = Proxy::start_with(target.access.clone(), definitions::bundled(), broker, listen, true, listener)?;
        Ok(Traffic { proxy, noted })
    }

    /// Where a client connects.
    pub fn bootstrap(&self) -> String {
        self.proxy.address().to_string()
    }

    /// Ends a scenario, and returns its events.
    pub fn take(&self) -> Vec<Event> {
        std::thread::sleep(SETTLE);
        self.proxy.settle();
        std::mem::take(&mut *locked(&self.noted)).0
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
    let file = format!("{client}--{}--{scenario}.pcap", broker.replace([':', '/'], "-"));
    let mut writer = capture::Writer::new(files::create(&out.join(&file))?)?;
    events.iter().try_for_each(|event| event.write(&mut writer))?;
    Ok(file)
}
