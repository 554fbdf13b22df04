package main

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"log"
	"net"
	"time"

	"github.com/IBM/sarama"
)

// reporter lets Sarama's mock broker run outside a test.
type reporter struct{ *log.Logger }

func (r reporter) Error(args ...any)                 { r.Fatal(args...) }
func (r reporter) Errorf(format string, args ...any) { r.Fatalf(format, args...) }
func (reporter) Helper()                             {}

// appended consumes a gzip message of magic 1, which the broker stamped with the log append time 2000.
func appended() {
	// The message inside has the relative offset 0, and was created at 1000.
	inner, err := hex.DecodeString("00000000000000000000001709b66caa010000000000000003e8ffffffff0000000176")
	check(err)
	wrapper := &sarama.Message{Version: 1, Codec: sarama.CompressionGZIP, CompressionLevel: sarama.CompressionLevelDefault,
		LogAppendTime: true, Timestamp: time.UnixMilli(2000), Value: inner}
	fetched := &sarama.FetchResponse{Version: 2}
	fetched.AddError("t", 0, sarama.ErrNoError)
	fetched.GetBlock("t", 0).RecordsSet = []*sarama.Records{{MsgSet: &sarama.MessageSet{Messages: []*sarama.MessageBlock{{Msg: wrapper}}}}}
	t := reporter{log.Default()}
	mock := sarama.NewMockBrokerAddr(t, 0, "127.0.0.1:0")
	mock.SetHandlerByMap(map[string]sarama.MockResponse{
		"MetadataRequest": sarama.NewMockMetadataResponse(t).SetBroker(mock.Addr(), 0).SetLeader("t", 0, 0),
		"OffsetRequest":   sarama.NewMockOffsetResponse(t).SetOffset("t", 0, sarama.OffsetOldest, 0).SetOffset("t", 0, sarama.OffsetNewest, 1),
		"FetchRequest":    sarama.NewMockWrapper(fetched),
	})
	config := sarama.NewConfig()
	config.Version, config.ApiVersionsRequest = sarama.V0_10_0_0, false
	consumer, err := sarama.NewConsumer([]string{mock.Addr()}, config)
	check(err)
	partition, err := consumer.ConsumePartition("t", 0, 0)
	check(err)
	fmt.Println("the log append time 2000 is read as", (<-partition.Messages()).Timestamp.UnixMilli())
}

// late produces a batch of the year 2300, and prints the year that arrives.
func late() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	config := sarama.NewConfig()
	config.ApiVersionsRequest = false
	broker := sarama.NewBroker(listener.Addr().String())
	check(broker.Open(config))
	when := time.Date(2300, 1, 1, 0, 0, 0, 0, time.UTC)
	request := &sarama.ProduceRequest{Version: 3, RequiredAcks: sarama.NoResponse}
	request.AddBatch("t", 0, &sarama.RecordBatch{Version: 2, FirstTimestamp: when, MaxTimestamp: when})
	_, err = broker.Produce(request)
	check(err)
	check(broker.Close())
	conn, err := listener.Accept()
	check(err)
	sent, err := io.ReadAll(conn)
	check(err)
	// The base timestamp starts 34 bytes before the end of a batch without records.
	written := time.UnixMilli(int64(binary.BigEndian.Uint64(sent[len(sent)-34:])))
	fmt.Println("the year 2300 is written as", written.UTC().Year())
}
