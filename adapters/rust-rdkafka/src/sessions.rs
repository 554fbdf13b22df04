//! Sessions through the two clients that most applications use: `FutureProducer` and `StreamConsumer`.

mod consumer;
mod producer;

use rdkafka::error::KafkaError;
use rdkafka::{Offset, TopicPartitionList};

use crate::messages::failure;
use crate::session_protocol::{self, Failed, Position};

pub(crate) type Sessions = session_protocol::Sessions<producer::Producer, consumer::Consumer>;

fn list(positions: &[Position]) -> Result<TopicPartitionList, Failed> {
    let mut list = TopicPartitionList::new();
    for at in positions {
        list.add_partition_offset(&at.topic, at.partition, Offset::Offset(at.offset))?;
    }
    Ok(list)
}

impl From<KafkaError> for Failed {
    fn from(error: KafkaError) -> Failed {
        let is_retriable = matches!(&error, KafkaError::Transaction(error) if error.is_retriable());
        Failed::from(failure(&error)).retriable_if(is_retriable)
    }
}
