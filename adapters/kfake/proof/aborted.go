package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Aborts a transaction of two batches, and reads committed records with a fetch that only one batch fits into.
func abortedInFullFetch() {
	patient, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	producer, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
	check(err)
	defer producer.Close()
	check(producer.BeginTransaction())
	for range 2 {
		check(producer.ProduceSync(patient, kgo.StringRecord("aborted")).FirstErr())
	}
	check(producer.EndTransaction(patient, kgo.TryAbort))
	check(client.ProduceSync(patient, &kgo.Record{Topic: "t", Value: []byte("plain")}).FirstErr())
	for _, limit := range []int32{1 << 20, 100} {
		consumer, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics("t"),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxBytes(limit))
		check(err)
		fetches := consumer.PollRecords(patient, 1)
		check(fetches.Err())
		fmt.Printf("With at most %d bytes in a fetch, the first committed record is %q\n", limit, fetches.Records()[0].Value)
		consumer.Close()
	}
}
