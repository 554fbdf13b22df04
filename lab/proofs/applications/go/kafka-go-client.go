// A plain application on kafka-go. lab/proofs/prove.py describes its settings and its output.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/plain"
)

func produce(timeout time.Duration) {
	transport := &kafka.Transport{MetadataTTL: millis("METADATA_MS")}
	if work == "login" {
		transport.SASL = plain.Mechanism{Username: "proof", Password: "proof"}
	}
	writer := &kafka.Writer{
		Addr: kafka.TCP(servers...), Topic: name, Transport: transport, RequiredAcks: kafka.RequireAll,
		ReadTimeout: timeout, WriteTimeout: timeout,
	}
	for round := 0; ; round++ {
		messages := slices.Repeat([]kafka.Message{{Value: fmt.Append(nil, "round", round)}}, 6)
		succeeds("send", writer.WriteMessages(context.Background(), messages...))
		fmt.Println("round")
		time.Sleep(300 * time.Millisecond)
	}
}

func commit(reader *kafka.Reader, message kafka.Message) error {
	for {
		err := reader.CommitMessages(context.Background(), message)
		if code, ok := errors.AsType[kafka.Error](err); !ok || !code.Temporary() {
			return err
		}
	}
}

func consume(config kafka.ReaderConfig) {
	reader := kafka.NewReader(config)
	for {
		if message, err := reader.FetchMessage(context.Background()); succeeds("poll", err) {
			fmt.Println("record", message.Partition, string(message.Value))
			if work == "group" {
				succeeds("commit", commit(reader, message))
			}
		}
	}
}

func main() {
	timeout, age := millis("REQUEST_MS"), millis("METADATA_MS")
	config := kafka.ReaderConfig{
		Brokers: servers, Topic: name, Dialer: &kafka.Dialer{Timeout: cmp.Or(timeout, kafka.DefaultDialer.Timeout)},
		MaxWait: 2 * time.Second, ReadBatchTimeout: timeout, WatchPartitionChanges: age != 0, PartitionWatchInterval: age,
		SessionTimeout: 6 * time.Second, RebalanceTimeout: 6 * time.Second, HeartbeatInterval: 300 * time.Millisecond,
	}
	switch work {
	case "group":
		config.GroupID = name
		consume(config)
	case "consumer":
		go consume(config)
		config.Partition = 1
		consume(config)
	default:
		produce(timeout)
	}
}
