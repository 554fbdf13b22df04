//! Acts of idempotent producers and of transactions.

use messages::owned::*;
use serde_json::{Value as Json, json};

use super::scene::{Acts, Place, Producer, Scene};
use super::{Move, Sequence, Timing, groups, logs};

pub(super) const NAMES: [&str; 2] = ["$transaction", "$other_transaction"];
pub(super) const ACTS: Acts = &[
    (1, restart),
    (2, go_on_when_fenced),
    (10, write),
    (2, |scene| logs::pipelined(scene, |scene| write_as(scene, IDEMPOTENT))),
    (3, commit_offsets),
    (6, end),
    (4, describe),
];

/// The number of the producer without a transactional id.
const IDEMPOTENT: usize = 2;
/// The first versions of Produce, TxnOffsetCommit and EndTxn with the protocol of KIP-890.
const MODERN: (i16, i16, i16) = (12, 5, 5);

/// The versions of a producer's protocol.
fn versions(producer: &Producer, lowest: i16, first_modern: i16) -> std::ops::RangeInclusive<i16> {
    if producer.is_modern { first_modern..=i16::MAX } else { lowest..=first_modern - 1 }
}

/// Starts a producer. With a transactional id, that fences the last one and aborts its transaction.
fn start(scene: &mut Scene, number: usize, old: Option<&Producer>) -> Option<Producer> {
    let transaction = NAMES.get(number).copied();
    let mut body = json!({ "TransactionalId": transaction, "TransactionTimeoutMs": 60_000 });
    // A producer may name itself to get its next epoch (KIP-360).
    if let Some(old) = old.filter(|_| scene.one_in(2)) {
        body.as_object_mut()?.extend(
            [("ProducerId", json!(old.id)), ("ProducerEpoch", json!(old.epoch))]
                .map(|(key, value)| (key.to_owned(), value)),
        );
    }
    scene.say::<InitProducerIdRequest>(..=5, body)?.timing = Timing::Lags;
    old.iter().flat_map(|old| &old.added).for_each(|place| scene.state.append(*place, 1));
    let (id, epoch) = (scene.keep("producer", "ProducerId")?, scene.keep("epoch", "ProducerEpoch")?);
    let is_modern = transaction.is_some() && scene.version::<EndTxnRequest>(MODERN.2..).is_some() && scene.one_in(2);
    Some(Producer { id, epoch, transaction, is_modern, ..Producer::default() })
}

fn restart(scene: &mut Scene) -> Option<()> {
    let number = scene.choose(3);
    let old = scene.state.producers[number].take();
    scene.state.producers[number] = Some(start(scene, number, old.as_ref())?);
    Some(())
}

/// A new producer takes over a transactional id, and the old one tries to begin or to commit a transaction.
fn go_on_when_fenced(scene: &mut Scene) -> Option<()> {
    let (number, place) = (scene.choose(2), scene.place());
    let old = take(scene, number)?;
    scene.state.producers[number] = Some(start(scene, number, Some(&old))?);
    if scene.one_in(4) {
        let body = of_producer(&old, json!({ "Committed": true }))?;
        return scene.say::<EndTxnRequest>(..MODERN.2, body).map(drop);
    }
    add_partition(scene, &old, place)
}

fn add_partition(scene: &mut Scene, producer: &Producer, place: Place) -> Option<()> {
    let topics = json!([{ "Name": scene.state.topics[place.0].name, "Partitions": [place.1] }]);
    let body = json!({
        "V3AndBelowTransactionalId": producer.transaction, "V3AndBelowProducerId": producer.id,
        "V3AndBelowProducerEpoch": producer.epoch, "V3AndBelowTopics": topics,
    });
    scene.say::<AddPartitionsToTxnRequest>(..=3, body).map(drop)
}

/// Takes a producer out of the state, or starts it.
fn take(scene: &mut Scene, number: usize) -> Option<Producer> {
    scene.state.producers[number].take().or_else(|| start(scene, number, None))
}

fn write(scene: &mut Scene) -> Option<()> {
    let number = scene.pick(&[0, 0, 1, IDEMPOTENT]);
    write_as(scene, number)
}

fn write_as(scene: &mut Scene, number: usize) -> Option<()> {
    let place = scene.place();
    let mut producer = take(scene, number)?;
    let Producer { id, epoch, transaction, .. } = producer.clone();
    if transaction.is_some() && producer.added.insert(place) && !producer.is_modern {
        add_partition(scene, &producer, place)?;
    }
    producer.is_open = transaction.is_some();
    let ((mut batch, count), sequence) = (logs::batch(scene), producer.sequences.entry(place).or_default());
    let header = json!({ "ProducerId": id, "ProducerEpoch": epoch, "BaseSequence": sequence, "IsTransactional": transaction.is_some() });
    batch.as_object_mut()?.extend(header.as_object()?.clone());
    *sequence += count;
    let versions = if transaction.is_some() { versions(&producer, 3, MODERN.0) } else { 3..=i16::MAX };
    let body = logs::write(scene, place, &batch, transaction);
    scene.say::<ProduceRequest>(versions, body)?.oddity = "of a producer".to_owned();
    // A retry may come after later batches.
    let earlier =
        scene.moves.iter().filter(|one| one.api == ProduceRequest::API && !one.is_of_guest && one.uses(&id[1..]));
    if let Some(again) = scene.any(&Vec::from_iter(earlier.cloned())).filter(|_| scene.one_in(5)) {
        let timing = if again.is_open() { Timing::Plain } else { again.timing };
        scene.moves.push(Move { timing, ..again });
    }
    scene.state.append(place, count);
    scene.state.producers[number] = Some(producer);
    Some(())
}

/// The fields that name a producer, with more fields.
fn of_producer(producer: &Producer, more: Json) -> Option<Json> {
    let mut body =
        json!({ "TransactionalId": producer.transaction, "ProducerId": producer.id, "ProducerEpoch": producer.epoch });
    body.as_object_mut()?.extend(more.as_object()?.clone());
    Some(body)
}

fn commit_offsets(scene: &mut Scene) -> Option<()> {
    let (number, group) = (scene.choose(2), scene.choose(2));
    let mut producer = take(scene, number)?;
    if !producer.is_modern {
        scene.say::<AddOffsetsToTxnRequest>(.., of_producer(&producer, json!({ "GroupId": groups::NAMES[group] }))?)?;
    }
    let commit =
        if scene.one_in(3) { groups::overtaken_commit(scene, group)? } else { groups::commit_of(scene, group) };
    let body = of_producer(&producer, commit)?;
    scene.say::<TxnOffsetCommitRequest>(versions(&producer, 0, MODERN.1), body)?;
    producer.is_open = true;
    scene.state.producers[number] = Some(producer);
    if scene.one_in(2) { groups::offsets_of(scene, group) } else { Some(()) }
}

fn end(scene: &mut Scene) -> Option<()> {
    let number = scene.choose(2);
    let mut producer = scene.state.producers[number].take().filter(|one| one.is_open || scene.one_in(5))?;
    let body = of_producer(&producer, json!({ "Committed": scene.one_in(2) }))?;
    scene.say::<EndTxnRequest>(versions(&producer, 0, MODERN.2), body)?.timing = Timing::Lags;
    if producer.is_modern {
        producer.epoch = scene.keep("epoch", "ProducerEpoch")?;
        producer.sequences.clear();
    }
    std::mem::take(&mut producer.added).into_iter().for_each(|place| scene.state.append(place, 1));
    scene.state.producers[number] = Some(Producer { is_open: false, ..producer });
    Some(())
}

fn describe(scene: &mut Scene) -> Option<()> {
    let ids = Vec::from_iter(scene.state.producers.iter().flatten().map(|one| one.id.clone()));
    match scene.choose(4) {
        0 => scene.say::<DescribeTransactionsRequest>(.., json!({ "TransactionalIds": NAMES })),
        1 => {
            // Without a filter, the response would list the transactions of all earlier sequences.
            let (states, id) = (scene.pick(&[&[][..], &["Ongoing"], &["Empty", "CompleteAbort"]]), scene.any(&ids)?);
            scene.say::<ListTransactionsRequest>(.., json!({ "StateFilters": states, "ProducerIdFilters": [id] }))
        }
        2 => {
            let topics = scene.some_topics(["Name", "PartitionIndexes"], |_, place| json!(place.1));
            scene.say::<DescribeProducersRequest>(.., json!({ "Topics": topics }))
        }
        _ => {
            scene.say::<FindCoordinatorRequest>(1.., json!({ "Key": NAMES[0], "KeyType": 1, "CoordinatorKeys": NAMES }))
        }
    }
    .map(drop)
}

/// Aborts open transactions, because one with offsets would hold back those of other groups.
pub(super) fn clean_up(scene: &mut Scene, sequence: &Sequence) {
    for name in NAMES.into_iter().filter(|name| sequence.names(name)) {
        scene.say::<InitProducerIdRequest>(..=1, json!({ "TransactionalId": name, "TransactionTimeoutMs": 60_000 }));
    }
}
