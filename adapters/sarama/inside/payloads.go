package sarama

// Record batches and the subscription of the consumer protocol. Like codec.go, this is built into a copy of the package.

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"conform.local/wire"
)

func (Codec) Supports() map[string]map[string]string {
	return map[string]map[string]string{
		"RecordBatch":                  {"decode": "0-2", "encode": "2"},
		"ConsumerProtocolSubscription": {"decode": "0-3", "encode": "0-3"},
	}
}

// subscription is the suite's JSON. Sarama's assignment is a map without an order, so it cannot be compared.
type subscription struct {
	Topics          []wire.Text `json:",omitempty"`
	UserData        wire.Bytes
	OwnedPartitions []owned `json:",omitempty"`
	GenerationId    int32
	RackId          *wire.Text
}

type owned struct {
	Topic      wire.Text
	Partitions []int32 `json:",omitempty"`
}

func (Codec) Read(message string, version int, bytes []byte) (any, int, error) {
	if message == "RecordBatch" {
		value, err := readBatches(bytes)
		return value, 0, err
	}
	var m ConsumerGroupMemberMetadata
	if err := decode(append([]byte{0, byte(version)}, bytes...), &m, nil); err != nil {
		return nil, 0, err
	}
	value := subscription{UserData: m.UserData, GenerationId: m.GenerationID, RackId: (*wire.Text)(m.RackID)}
	for _, topic := range m.Topics {
		value.Topics = append(value.Topics, wire.Text(topic))
	}
	for _, one := range m.OwnedPartitions {
		value.OwnedPartitions = append(value.OwnedPartitions, owned{wire.Text(one.Topic), one.Partitions})
	}
	return value, 0, nil
}

// readBatches decodes a partition of a Fetch response, and takes the records out of it as the consumer does.
func readBatches(bytes []byte) (value wire.Batches, err error) {
	var block FetchResponseBlock
	fetched := append(binary.BigEndian.AppendUint32(make([]byte, 10), uint32(len(bytes))), bytes...)
	if err := block.decode(&realDecoder{raw: fetched}, 0); err != nil {
		return value, err
	}
	for _, records := range block.RecordsSet {
		var batch wire.Batch
		var messages []*ConsumerMessage
		consumer := partitionConsumer{offset: math.MinInt64}
		if b := records.RecordBatch; b != nil {
			batch = wire.Batch{
				Magic: &b.Version, Codec: b.Codec.String(), TimestampType: wire.TimestampType(b.LogAppendTime),
				IsTransactional: &b.IsTransactional, IsControl: &b.Control,
				BaseOffset: wire.Shown(wire.Long(b.FirstOffset)), LastOffsetDelta: &b.LastOffsetDelta,
				PartitionLeaderEpoch: &b.PartitionLeaderEpoch,
				BaseTimestamp:        wire.Shown(millis(b.FirstTimestamp)), MaxTimestamp: wire.Shown(millis(b.MaxTimestamp)),
				ProducerID: wire.Shown(wire.Long(b.ProducerID)), ProducerEpoch: &b.ProducerEpoch, BaseSequence: &b.FirstSequence,
			}
			messages, err = consumer.parseRecords(b)
		} else {
			messages, err = consumer.parseMessages(records.MsgSet)
		}
		if err != nil {
			return value, err
		}
		for _, m := range messages {
			record := wire.Record{Offset: wire.Long(m.Offset), Timestamp: millis(m.Timestamp), Key: m.Key, Value: m.Value}
			for _, header := range m.Headers {
				record.Headers = append(record.Headers, wire.Header{Key: wire.Text(header.Key), Value: header.Value})
			}
			batch.Records = append(batch.Records, record)
		}
		if len(messages) > 0 {
			value.Batches = append(value.Batches, batch)
		}
	}
	return value, nil
}

// Sarama has the zero time for the timestamp -1.
func millis(t time.Time) wire.Long {
	if t.IsZero() {
		return -1
	}
	return wire.Long(t.UnixMilli())
}

func instant(millis wire.Long) time.Time {
	if millis == -1 {
		return time.Time{}
	}
	return time.UnixMilli(int64(millis))
}

func (Codec) Write(message string, version int, value []byte, _ []string) (written []byte, err error) {
	if message != "RecordBatch" {
		return writeSubscription(version, value)
	}
	for _, b := range wire.Given[wire.Batches](value).Batches {
		batch := RecordBatch{
			Version: 2, Codec: CompressionCodec(slices.Index(wire.Codecs, b.Codec)), CompressionLevel: CompressionLevelDefault,
			LogAppendTime: b.TimestampType == "LogAppendTime", IsTransactional: *b.IsTransactional, Control: *b.IsControl,
			FirstOffset: int64(*b.BaseOffset), LastOffsetDelta: *b.LastOffsetDelta, PartitionLeaderEpoch: *b.PartitionLeaderEpoch,
			FirstTimestamp: instant(*b.BaseTimestamp), MaxTimestamp: instant(*b.MaxTimestamp),
			ProducerID: int64(*b.ProducerID), ProducerEpoch: *b.ProducerEpoch, FirstSequence: *b.BaseSequence,
		}
		for _, r := range b.Records {
			delta := time.Duration(r.Timestamp - *b.BaseTimestamp)
			if delta.Abs() > math.MaxInt64/time.Millisecond {
				wire.Say("unsupported", "a time.Duration cannot hold the timestamp delta")
			}
			record := Record{OffsetDelta: int64(r.Offset - *b.BaseOffset), TimestampDelta: delta * time.Millisecond, Key: r.Key, Value: r.Value}
			for _, header := range r.Headers {
				record.Headers = append(record.Headers, &RecordHeader{Key: []byte(header.Key), Value: header.Value})
			}
			batch.addRecord(&record)
		}
		bytes, err := encode(&batch, nil)
		if err != nil {
			return nil, err
		}
		written = append(written, bytes...)
	}
	return written, nil
}

func writeSubscription(version int, value []byte) ([]byte, error) {
	given := wire.Given[subscription](value)
	if nulls := wire.Given[any](value); holdsNull(nulls) {
		wire.Say("unsupported", "a Go string cannot be null, and a nil slice is empty")
	}
	m := ConsumerGroupMemberMetadata{Version: int16(version), UserData: given.UserData, GenerationID: given.GenerationId, RackID: (*string)(given.RackId)}
	for _, topic := range given.Topics {
		m.Topics = append(m.Topics, string(topic))
	}
	for _, one := range given.OwnedPartitions {
		m.OwnedPartitions = append(m.OwnedPartitions, &OwnedPartition{string(one.Topic), one.Partitions})
	}
	bytes, err := encode(&m, nil)
	if err != nil {
		return nil, err
	}
	return bytes[2:], nil
}

// holdsNull says whether a subscription has null in a field that is not nullable.
func holdsNull(value any) bool {
	switch value := value.(type) {
	case []any:
		return slices.ContainsFunc(value, holdsNull)
	case map[string]any:
		for name, field := range value {
			if name != "UserData" && name != "RackId" && holdsNull(field) {
				return true
			}
		}
	}
	return value == nil
}
