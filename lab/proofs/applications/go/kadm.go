// A plain application on franz-go. lab/proofs/prove.py describes its settings and its output.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func produce(ctx context.Context, client *kgo.Client) {
	if work == "commit" {
		if _, _, err := client.ProducerID(ctx); !succeeds("open", err) {
			return
		}
	}
	count, _ := strconv.Atoi(os.Getenv("RECORDS"))
	for round := 0; work != "commit" || succeeds("begin", client.BeginTransaction()); round++ {
		var records []*kgo.Record
		for number := range int32(count) {
			records = append(records, &kgo.Record{Topic: name, Partition: number % 2, Value: fmt.Append(nil, "round", round)})
		}
		isFine := succeeds("send", client.ProduceSync(ctx, records...).FirstErr())
		hasEnded := work != "commit" || isFine && succeeds("commit_transaction", client.EndTransaction(ctx, kgo.TryCommit))
		if !hasEnded && !succeeds("abort_transaction", client.EndTransaction(ctx, kgo.TryAbort)) {
			return
		}
		fmt.Println("round")
		time.Sleep(300 * time.Millisecond)
	}
}

func consume(ctx context.Context, client *kgo.Client) {
	for {
		fetches := client.PollFetches(ctx)
		succeeds("poll", fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println("record", record.Partition, string(record.Value)) })
		if work != "consumer" {
			succeeds("commit", client.CommitUncommittedOffsets(ctx))
		}
	}
}

func main() {
	options := []kgo.Opt{kgo.SeedBrokers(servers...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(time.Second / 2)}
	// The proof reads the records back, and cannot decompress them.
	options = append(options, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.Rack(os.Getenv("RACK")))
	if half := millis("REQUEST_MS") / 2; half != 0 {
		options = append(options, kgo.RequestTimeoutOverhead(half), kgo.ProduceRequestTimeout(half))
	}
	if age := millis("METADATA_MS"); age != 0 {
		options = append(options, kgo.MetadataMaxAge(age), kgo.MetadataMinAge(age))
	}
	run, start := produce, kgo.NewOffset().At(0)
	switch work {
	case "login":
		options = append(options, kgo.SASL(plain.Auth{User: "proof", Pass: "proof"}.AsMechanism()))
	case "commit":
		options = append(options, kgo.TransactionalID(name))
	case "consumer":
		run, options = consume, append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{name: {0: start, 1: start}}))
	case "new-group":
		options = append(options, kgo.ServerSideBalancer())
		fallthrough
	case "group":
		run, options = consume, append(options, kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit(),
			kgo.SessionTimeout(6*time.Second), kgo.RebalanceTimeout(6*time.Second), kgo.HeartbeatInterval(300*time.Millisecond))
	}
	if client, err := kgo.NewClient(options...); succeeds("open", err) {
		run(context.Background(), client)
	}
}
