//! What a faulty broker loses when its process ends.

use super::Model;

/// A kind of state that has to outlive a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Memory {
    Records,
    Offsets,
    Sequences,
    ProducerIds,
    /// The last bump of each transactional id.
    Epochs,
    OpenTransactions,
    AbortedTransactions,
    Configs,
}

impl Model {
    pub fn lose(&mut self, memory: Memory) {
        match memory {
            Memory::Offsets => self.groups.clear(),
            Memory::ProducerIds => self.producers = 0,
            Memory::Epochs => self.transactions.values_mut().for_each(|one| one.epoch = (one.epoch - 1).max(0)),
            Memory::Configs => self.settings.clear(),
            _ => self.topics.values_mut().flat_map(|topic| &mut topic.logs).for_each(|log| log.lose(memory)),
        }
    }
}
