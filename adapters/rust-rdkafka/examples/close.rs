//! Shows on the broker at `SERVERS` that a consumer with the default settings commits unread records when it is dropped.

use std::error::Error;
use std::time::Duration;

use futures_executor::block_on;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use rdkafka::{ClientConfig, Offset, TopicPartitionList};

const RECORDS: i64 = 100;
const TIMEOUT: Duration = Duration::from_secs(60);

/// Reads one record in a new group, and drops the consumer. Returns the group's offset.
fn offset_after_one_record(config: &ClientConfig, group: &str, stores_itself: bool) -> Result<Offset, Box<dyn Error>> {
    let mut config = config.clone();
    config.set("group.id", group).set("auto.offset.reset", "earliest");
    config.set("enable.auto.offset.store", stores_itself.to_string());
    let consumer: BaseConsumer = config.create()?;
    consumer.subscribe(&["t"])?;
    let record = consumer.iter().find_map(Result::ok).ok_or("there is no record")?;
    if !stores_itself {
        consumer.store_offset_from_message(&record)?;
    }
    drop(record);
    drop(consumer);

    let mut partition = TopicPartitionList::new();
    partition.add_partition("t", 0);
    Ok(config.create::<BaseConsumer>()?.committed_offsets(partition, TIMEOUT)?.elements()[0].offset())
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", std::env::var("SERVERS")?);
    let admin: AdminClient<DefaultClientContext> = config.create()?;
    block_on(admin.create_topics(&[NewTopic::new("t", 1, TopicReplication::Fixed(1))], &AdminOptions::new()))?;
    let producer: BaseProducer = config.create()?;
    for _ in 0..RECORDS {
        producer.send(BaseRecord::<(), _>::to("t").payload("value")).map_err(|(error, _)| error)?;
    }
    producer.flush(TIMEOUT)?;

    let control = offset_after_one_record(&config, "control", false)?;
    if control != Offset::Offset(1) {
        return Err(format!("VOID: an application that stores its offsets leaves {control:?}").into());
    }
    let offset = offset_after_one_record(&config, "default", true)?;
    println!("the application has read 1 of {RECORDS} records, and its group has {offset:?}");
    Ok(())
}
