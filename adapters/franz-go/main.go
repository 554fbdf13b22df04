// Command franz-go-adapter speaks the adapter protocol for the record batches that franz-go's client reads. Its argument
// is the folder with Kafka's definitions. The peer kmsg has the library's messages.
package main

import (
	"errors"

	"conform.local/wire"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func main() { wire.Run("franz-go", "github.com/twmb/franz-go", codec{}) }

// codec has no API, so its embedded interface stays nil.
type codec struct{ wire.Codec }

var decompressor = kgo.DefaultDecompressor()

func (codec) Versions(int16) (first, last int, ok bool) { return 0, 0, false }

func (codec) Supports() map[string]map[string]string {
	return map[string]map[string]string{"RecordBatch": {"decode": "0-2"}}
}

func (codec) Write(string, int, []byte, []string) ([]byte, error) {
	return nil, errors.New("the library writes batches only inside its client")
}

// Read returns each record as a batch, because the library shows a batch's fields in its records.
func (codec) Read(_ string, _ int, bytes []byte) (any, int, error) {
	fetched := kmsg.FetchResponseTopicPartition{RecordBatches: bytes}
	partition, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true}, &fetched, decompressor, nil)
	var value wire.Batches
	for _, r := range partition.Records {
		record := wire.Record{Offset: wire.Long(r.Offset), Timestamp: wire.Long(r.Timestamp.UnixMilli()), Key: r.Key, Value: r.Value}
		for _, header := range r.Headers {
			record.Headers = append(record.Headers, wire.Header{Key: wire.Text(header.Key), Value: header.Value})
		}
		value.Batches = append(value.Batches, wire.Batch{
			Codec:                wire.Codecs[r.Attrs.CompressionType()],
			TimestampType:        wire.TimestampType(r.Attrs.TimestampType() == 1),
			IsTransactional:      wire.Shown(r.Attrs.IsTransactional()),
			IsControl:            wire.Shown(r.Attrs.IsControl()),
			PartitionLeaderEpoch: &r.LeaderEpoch,
			ProducerID:           wire.Shown(wire.Long(r.ProducerID)),
			ProducerEpoch:        &r.ProducerEpoch,
			Records:              []wire.Record{record},
		})
	}
	return value, 0, partition.Err
}
