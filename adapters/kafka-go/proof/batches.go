package main

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/fetch"
)

var batchFaults = map[string]func(){
	// A gzip message of magic 0 that wraps the offsets 100 and 101.
	"absolute": func() {
		fmt.Println("the offset 100 is read as", first("00000000000000650000003bdda200b90001ffffffff0000002d"+
			"1f8b0800000000000003636000831420e6bfc4b3ff2b03c37f2000f218cb20320ca958a40071a126d336000000").Offset)
	},
	// A gzip message of magic 1 and offset 103 that wraps the relative offsets 0 and 3.
	"gap": func() {
		fmt.Println("the offset 100 is read as", first("00000000000000670000004045c1be0801010000000000000001ffffffff0000002a"+
			"1f8b080000000000000363608003f1e8c53a028c301ee37f2000d1655001663c4a005522456546000000").Offset)
	},
	// A batch that was created at 1000, and that the broker stamped with the log append time 2000.
	"appended": func() {
		fmt.Println("the log append time 2000 is read as", first("000000000000000000000039ffffffff02b35221f3000800000000"+
			"00000000000003e800000000000007d0ffffffffffffffffffffffffffff000000010e00000001027600").Time.UnixMilli())
	},
	"late": func() {
		record := protocol.Record{Time: time.Date(2300, 1, 1, 0, 0, 0, 0, time.UTC)}
		var out bytes.Buffer
		_, err := (&protocol.RecordSet{Version: 2, Records: protocol.NewRecordReader(record)}).WriteTo(&out)
		check(err)
		// The base timestamp is 27 bytes into the batch, which follows its size.
		written := time.UnixMilli(int64(binary.BigEndian.Uint64(out.Bytes()[31:])))
		fmt.Println("the year 2300 is written as", written.UTC().Year())
	},
}

// first returns the first record of a Fetch response in version 0 that has these batches.
func first(batches string) *protocol.Record {
	raw, err := hex.DecodeString(batches)
	check(err)
	sized := func(content []byte) []byte {
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(content))), content...)
	}
	frame := sized(slices.Concat([]byte{0, 0, 0, 7, 0, 0, 0, 1, 0, 1, 't', 0, 0, 0, 1}, make([]byte, 14), sized(raw)))
	_, response, err := protocol.ReadResponse(bytes.NewReader(frame), protocol.Fetch, 0)
	check(err)
	record, err := response.(*fetch.Response).Topics[0].Partitions[0].RecordSet.Records.ReadRecord()
	check(err)
	return record
}
