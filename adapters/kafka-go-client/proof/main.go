// Shows faults of kafka-go's Reader without the suite. A broker serves a fixed log, and the proof prints the records
// that an application gets.
//
// `proof LOG`, where LOG is a key of `logs`.
package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/apiversions"
	"github.com/segmentio/kafka-go/protocol/fetch"
	"github.com/segmentio/kafka-go/protocol/listoffsets"
	"github.com/segmentio/kafka-go/protocol/metadata"
)

const transactional, control, producer = 0x10, 0x20, 7

type batch struct {
	first, last int64
	attributes  int16
	key         string
	values      []string
	isAborted   bool
}

var logs = map[string][]batch{
	"aborted": {
		{first: 0, last: 0, attributes: transactional, values: []string{"aborted"}, isAborted: true},
		{first: 1, last: 1, attributes: transactional | control, key: "\x00\x00\x00\x00", values: []string{"\x00\x00\x00\x00\x00\x00"}, isAborted: true},
		{first: 2, last: 2, values: []string{"plain"}},
	},
	// Its key and its value are empty, and not null.
	"blank": {{first: 0, last: 0, values: []string{""}}},
	// Compaction keeps the last batch of a producer, even if it has removed all its records.
	"empty": {
		{first: 0, last: 2, values: []string{"a", "b", "c"}},
		{first: 3, last: 5},
		{first: 6, last: 6, values: []string{"d"}},
	},
}

func main() {
	log := logs[os.Args[1]]
	if os.Getenv("PROOF_CONTROL") != "" {
		log = []batch{{first: 0, last: 2, key: "k", values: []string{"a", "b", "c"}}, {first: 3, last: 3, key: "k", values: []string{"d"}}}
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	go func() {
		for {
			if client, err := listener.Accept(); err == nil {
				go answer(client, log)
			}
		}
	}()
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{listener.Addr().String()}, Topic: "t", IsolationLevel: kafka.ReadCommitted,
	})
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	for range 7 {
		m, err := reader.FetchMessage(ctx)
		if err != nil {
			break
		}
		fmt.Printf("%d=%q ", m.Offset, m.Value)
		if os.Args[1] == "blank" {
			fmt.Printf("key %#v, value %#v ", m.Key, m.Value)
		}
	}
	fmt.Println()
}

// answer answers until the client hangs up.
func answer(client net.Conn, log []batch) {
	defer client.Close()
	end := log[len(log)-1].last + 1
	for {
		version, id, _, request, err := protocol.ReadRequest(client)
		if err != nil {
			return
		}
		var response protocol.Message
		switch request := request.(type) {
		case *apiversions.Request:
			response = &apiversions.Response{ApiKeys: []apiversions.ApiKeyResponse{
				{ApiKey: int16(protocol.Fetch), MinVersion: 5, MaxVersion: 5},
				{ApiKey: int16(protocol.ListOffsets), MinVersion: 1, MaxVersion: 1},
				{ApiKey: int16(protocol.Metadata), MinVersion: 1, MaxVersion: 1},
			}}
		case *metadata.Request:
			response = &metadata.Response{
				Brokers: []metadata.ResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: int32(client.LocalAddr().(*net.TCPAddr).Port)}},
				Topics:  []metadata.ResponseTopic{{Name: "t", Partitions: []metadata.ResponsePartition{{LeaderID: 1}}}},
			}
		case *listoffsets.Request:
			var found listoffsets.ResponsePartition
			if request.Topics[0].Partitions[0].Timestamp == kafka.LastOffset {
				found.Offset = end
			}
			response = &listoffsets.Response{Topics: []listoffsets.ResponseTopic{{Topic: "t", Partitions: []listoffsets.ResponsePartition{found}}}}
		case *fetch.Request:
			// Each response has one batch, as if each were the last of its segment. At the end of the log there is none.
			for _, b := range log {
				if b.last >= request.Topics[0].Partitions[0].FetchOffset {
					client.Write(sized(fetched(id, end, b)))
					break
				}
			}
			continue
		}
		protocol.WriteResponse(client, version, id, response)
	}
}

// fetched is a response to Fetch version 5. The library's own encoder cannot write these batches.
func fetched(id int32, end int64, b batch) []byte {
	aborted := join(int32(0))
	if b.isAborted {
		aborted = join(int32(1), int64(producer), int64(0))
	}
	partition := join(int32(0), int16(0), end, end, int64(0), aborted, sized(b.bytes()))
	return join(id, int32(0), int32(1), int16(1), []byte("t"), int32(1), partition)
}

func (b batch) bytes() []byte {
	checked := join(b.attributes, int32(b.last-b.first), int64(1), int64(1), int64(producer), int16(0), int32(b.first), int32(len(b.values)))
	for delta, value := range b.values {
		record := join(int8(0), varint(0), varint(delta), varint(len(b.key)), []byte(b.key), varint(len(value)), []byte(value), varint(0))
		checked = join(checked, varint(len(record)), record)
	}
	return join(b.first, sized(join(int32(0), int8(2), crc32.Checksum(checked, crc32.MakeTable(crc32.Castagnoli)), checked)))
}

func varint(number int) []byte { return binary.AppendVarint(nil, int64(number)) }

func sized(bytes []byte) []byte { return join(int32(len(bytes)), bytes) }

func join(fields ...any) (bytes []byte) {
	for _, field := range fields {
		var err error
		if bytes, err = binary.Append(bytes, binary.BigEndian, field); err != nil {
			panic(err)
		}
	}
	return bytes
}
