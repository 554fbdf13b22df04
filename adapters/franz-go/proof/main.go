// Proof shows a fault of franz-go without the suite.
package main

import (
	"encoding/hex"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A gzip message of magic 1, which the broker stamped with the log append time 2000. The message inside was created at 1000.
const wrapper = "00000000000000070000003e863f19a9010900000000000007d0ffffffff00000028" +
	"1f8b08000000000000036360800371ce6d39ab18a11ce617ff8100c8602c03007a05b16123000000"

func main() {
	bytes, err := hex.DecodeString(wrapper)
	if err != nil {
		panic(err)
	}
	fetched := kmsg.FetchResponseTopicPartition{RecordBatches: bytes}
	partition, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &fetched, kgo.DefaultDecompressor(), nil)
	fmt.Printf("the log append time 2000 is read as %d\n", partition.Records[0].Timestamp.UnixMilli())
}
