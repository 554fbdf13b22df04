// Copies orders to invoices with franz-go. Its argument is a habit, and each but the first two is a planted mistake.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var always = context.Background()

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func invoices(fetches kgo.Fetches) (all []*kgo.Record) {
	for record := range fetches.RecordsAll() {
		all = append(all, &kgo.Record{Topic: "invoices", Key: record.Key, Value: record.Value})
	}
	return all
}

func copyInTransactions(running context.Context, options []kgo.Opt) {
	own := []kgo.Opt{kgo.TransactionalID(fmt.Sprint("copier-", os.Getpid())), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
	session, err := kgo.NewGroupTransactSession(append(options, own...)...)
	must(err)
	defer session.Close()
	for running.Err() == nil {
		if records := invoices(session.PollFetches(running)); len(records) > 0 {
			must(session.Begin())
			must(session.ProduceSync(always, records...).FirstErr())
			_, err := session.End(always, kgo.TryCommit)
			must(err)
		}
	}
}

// The next owner of the partitions reads the records of a failed commit again.
func commit(client *kgo.Client) {
	if err := client.CommitUncommittedOffsets(always); err != nil {
		log.Print(err)
	}
}

func copyRecords(client *kgo.Client, habit string, records []*kgo.Record) {
	switch habit {
	case "commits-automatically", "does-not-flush":
		for _, record := range records {
			client.Produce(always, record, nil)
		}
	case "commits-first":
		commit(client)
		must(client.ProduceSync(always, records...).FirstErr())
	case "ignores-errors":
		client.ProduceSync(always, records...)
		commit(client)
	case "commits-only-at-its-end":
		must(client.ProduceSync(always, records...).FirstErr())
	default:
		must(client.ProduceSync(always, records...).FirstErr())
		commit(client)
	}
}

func main() {
	habit := os.Args[1]
	running, stop := signal.NotifyContext(always, syscall.SIGTERM)
	defer stop()
	options := []kgo.Opt{
		kgo.SeedBrokers(os.Getenv("KAFKA_BOOTSTRAP_SERVERS")), kgo.ConsumerGroup("enricher"), kgo.ConsumeTopics("orders"),
		kgo.MetadataMinAge(250 * time.Millisecond),
	}
	switch habit {
	case "transactional":
		copyInTransactions(running, options)
		return
	case "commits-automatically", "does-not-flush":
	default:
		options = append(options, kgo.DisableAutoCommit())
	}
	client, err := kgo.NewClient(options...)
	must(err)
	for running.Err() == nil {
		if records := invoices(client.PollFetches(running)); len(records) > 0 {
			copyRecords(client, habit, records)
		}
	}
	if habit != "does-not-flush" {
		must(client.Flush(always))
	}
	commit(client)
	client.Close()
}
