package main

import (
	"context"
	"errors"
	"time"

	"conform.local/client"
	"github.com/twmb/franz-go/pkg/kgo"
)

func limits(a client.Asked) []kgo.Opt {
	return append(access(a.Servers(), a.SASL, a.TLS),
		kgo.RetryTimeout(a.Timeout()), kgo.RequestTimeoutOverhead(a.Timeout()),
		// By default, the client waits 5 s between lookups of a new leader.
		kgo.MetadataMinAge(100*time.Millisecond),
	)
}

type producer struct{ *kgo.Client }

func newProducer(a client.Asked) (client.Producer, error) {
	codec := map[string]kgo.CompressionCodec{
		"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[a.Codec]
	options := append(limits(a),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec), kgo.ProduceRequestTimeout(a.Timeout()),
	)
	if a.TransactionalID != "" {
		options = append(options, kgo.TransactionalID(a.TransactionalID))
	} else if a.Idempotent {
		// Without this option, the timeout does not cancel a record that a broker may have received.
		options = append(options, kgo.AllowIdempotentProduceCancellation())
	} else {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	made, err := kgo.NewClient(options...)
	return producer{made}, err
}

func (p producer) Write(a client.Asked) ([]client.Result, error) {
	if a.TransactionalID != "" {
		if err := p.BeginTransaction(); err != nil {
			return nil, client.Coded(err, shownError)
		}
	}
	records := make([][]*kgo.Record, len(a.Resources))
	var all []*kgo.Record
	for i, r := range a.Resources {
		for _, from := range r.Records {
			record := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: from.Key, Value: from.Value}
			if from.Timestamp != nil {
				record.Timestamp = time.UnixMilli(*from.Timestamp)
			}
			for _, h := range from.Headers {
				record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(h.Key), Value: h.Value})
			}
			records[i] = append(records[i], record)
		}
		all = append(all, records[i]...)
	}
	ctx, cancel := context.WithTimeout(context.Background(), a.Timeout())
	defer cancel()
	produced := p.ProduceSync(ctx, all...)
	errs := map[*kgo.Record]error{}
	for _, result := range produced {
		errs[result.Record] = result.Err
	}
	var results []client.Result
	for i, r := range a.Resources {
		results = append(results, client.Written(r, func(at int) (int64, error) {
			return records[i][at].Offset, errs[records[i][at]]
		}, shownError))
	}
	if a.TransactionalID == "" {
		return results, nil
	}
	end := kgo.TransactionEndTry(!a.Abort && produced.FirstErr() == nil)
	return results, client.Coded(p.EndTransaction(context.Background(), end), shownError)
}

func consume(a client.Asked) ([]client.Result, error) {
	options := append(limits(a), kgo.FetchMaxWait(100*time.Millisecond))
	if a.ReadCommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	partitions := map[string]map[int32]kgo.Offset{}
	for _, r := range a.Resources {
		if a.Group != "" {
			options = append(options, kgo.ConsumeTopics(r.Topic))
			continue
		} else if partitions[r.Topic] == nil {
			partitions[r.Topic] = map[int32]kgo.Offset{}
		}
		partitions[r.Topic][r.Partition] = kgo.NewOffset().At(r.Offset)
	}
	if a.Group != "" {
		options = append(options, kgo.ConsumerGroup(a.Group), kgo.DisableAutoCommit(), kgo.RebalanceTimeout(a.Timeout()))
	} else {
		options = append(options, kgo.ConsumePartitions(partitions))
	}
	c, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	shown := client.Show(a, shownError)
	defer shown.End()
	for shown.Err() == nil {
		fetches := c.PollRecords(shown, shown.Left())
		fetches.EachRecord(func(r *kgo.Record) {
			at := r.Timestamp.UnixMilli()
			record := client.Record{Offset: r.Offset, Timestamp: &at, Key: r.Key, Value: r.Value}
			for _, h := range r.Headers {
				record.Headers = append(record.Headers, client.Header{Key: []byte(h.Key), Value: h.Value})
			}
			shown.Add(r.Topic, r.Partition, record)
		})
		fetches.EachError(func(topic string, partition int32, wrong error) {
			if topic != "" {
				shown.Fail(topic, partition, wrong)
			} else if !errors.Is(wrong, context.DeadlineExceeded) {
				shown.FailAll(wrong)
			}
		})
	}
	if a.Group != "" {
		err = c.CommitUncommittedOffsets(context.Background())
	}
	return shown.Results(err)
}
