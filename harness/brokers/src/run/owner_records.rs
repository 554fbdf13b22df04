//! Keeps disruptive requests away from an external broker that holds other people's records.

use std::time::Instant;

use super::LiveBroker;
use base::driver::{Error, Partition, admin, retrying};
use base::timeouts::VISIBLE;

impl LiveBroker<'_> {
    /// Checks that only scratch topics and internal topics hold records. The error says what to do.
    ///
    /// The owner may write at any time, so a success holds only for this moment. A refusal holds for the whole run.
    pub fn check_no_owner_records(&self) -> Result<(), String> {
        if !self.is_external() {
            return Ok(());
        }
        self.quirks.probes.check_no_owner_records(|| {
            match retrying(Instant::now() + VISIBLE, Error::is_transient, || self.owner_topic_with_records()) {
                Ok(None) => Ok(()),
                Ok(Some(topic)) => Err(format!("the topic {topic} has some: use a broker without records")),
                Err(error) => Err(format!("the suite cannot tell whether there are any: {error}")),
            }
        })
    }

    fn owner_topic_with_records(&self) -> Result<Option<String>, Error> {
        let driver = &mut self.driver();
        for topic in admin::metadata(driver, None)?.topics {
            let name = topic.name.unwrap_or_default();
            if topic.is_internal || self.target.run_of(&name).is_some() {
                continue;
            }
            topic.error_code.ok().map_err(|code| Error::Refused(super::METADATA, code))?;
            for index in topic.partitions.iter().map(|partition| partition.partition_index) {
                let partition = Partition { topic: name.clone(), topic_id: topic.topic_id, index };
                let start = admin::start_offset(driver, &partition)?;
                // A broker that knows no offsets may still have records.
                if start < 0 || start != admin::end_offset(driver, &partition)? {
                    return Ok(Some(name));
                }
            }
        }
        Ok(None)
    }
}
