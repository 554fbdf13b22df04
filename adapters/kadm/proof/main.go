// Shows a fault of franz-go's transactional producer without the suite, on the project's own broker kfake.
//
// The broker writes a batch but answers UNKNOWN_SERVER_ERROR. The application aborts. The producer keeps its epoch and
// gives the next batch the same sequence number, so the broker acknowledges that batch without writing it.
package main

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// From Kafka 4.0 on, a broker can raise the epoch with each abort (KIP-890).
	cluster := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.MaxVersions(kversion.V3_9_0())))
	seeds := kgo.SeedBrokers(cluster.ListenAddrs()...)
	if os.Getenv("PROOF_CONTROL") == "" {
		failAfterWrite(ctx, cluster, must(kgo.NewClient(seeds)))
	}

	producer := must(kgo.NewClient(seeds, kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t")))
	for _, value := range []string{"first", "second", "third"} {
		must(0, producer.BeginTransaction())
		err := producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr()
		must(0, producer.EndTransaction(ctx, kgo.TransactionEndTry(err == nil)))
		fmt.Printf("%s committed: %t; ", value, err == nil)
	}

	consumer := must(kgo.NewClient(seeds, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	fmt.Println("the log starts with", string(consumer.PollFetches(ctx).Records()[0].Value))
}

// failAfterWrite has the broker apply the first Produce request, by way of another client, and then answer with an error.
func failAfterWrite(ctx context.Context, cluster *kfake.Cluster, relay *kgo.Client) {
	var isStruck atomic.Bool
	cluster.ControlKey(int16(kmsg.Produce), func(request kmsg.Request) (kmsg.Response, error, bool) {
		if isStruck.Swap(true) {
			return nil, nil, false
		}
		var response *kmsg.ProduceResponse
		cluster.SleepControl(func() { response = must(relay.SeedBrokers()[0].Request(ctx, request)).(*kmsg.ProduceResponse) })
		written := &response.Topics[0].Partitions[0]
		must(0, kerr.ErrorForCode(written.ErrorCode))
		written.ErrorCode, written.BaseOffset = kerr.UnknownServerError.Code, -1
		return response, nil, true
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
