package main

import (
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Writes a record of time 1000 in a batch without a MaxTimestamp, and searches for that time.
func noMaxTimestamp() {
	record := []byte{0x0e, 0, 0, 0, 1, 2, 'v', 0}
	batch := kmsg.RecordBatch{
		Length: int32(49 + len(record)), Magic: 2, FirstTimestamp: 1000, MaxTimestamp: -1,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: record,
	}
	batch.CRC = int32(crc32.Checksum(batch.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	write := kmsg.NewPtrProduceRequest()
	write.Acks = -1
	write.Topics = []kmsg.ProduceRequestTopic{{
		Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}},
	}}
	written := kmsg.NewPtrProduceResponse()
	ask(write, 8, written)
	search := kmsg.NewPtrListOffsetsRequest()
	search.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: 1000}},
	}}
	found := kmsg.NewPtrListOffsetsResponse()
	ask(search, 2, found)
	fmt.Printf("Produce: error %d\n", written.Topics[0].Partitions[0].ErrorCode)
	fmt.Printf("ListOffsets of time 1000 after a record of that time: offset %d\n", found.Topics[0].Partitions[0].Offset)
}
