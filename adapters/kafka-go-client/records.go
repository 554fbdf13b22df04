package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"conform.local/client"
	"github.com/segmentio/kafka-go"
)

type producer struct{ *kafka.Writer }

// written is attached to a message while it passes through the writer.
type written struct {
	partition int
	offset    int64
}

func newProducer(a client.Asked) (client.Producer, error) {
	login, err := mechanism(a.SASL)
	return producer{&kafka.Writer{
		Addr:         kafka.TCP(a.Servers()...),
		Transport:    &kafka.Transport{DialTimeout: a.Timeout(), TLS: a.TLS.Config, SASL: login},
		RequiredAcks: kafka.RequireAll, ReadTimeout: a.Timeout(), WriteTimeout: a.Timeout(), BatchTimeout: 10 * time.Millisecond,
		Compression: map[string]kafka.Compression{
			"gzip": kafka.Gzip, "snappy": kafka.Snappy, "lz4": kafka.Lz4, "zstd": kafka.Zstd,
		}[a.Codec],
		// The writer offers no other way to set the partition or to get the offset.
		Balancer: kafka.BalancerFunc(func(m kafka.Message, _ ...int) int { return m.WriterData.(*written).partition }),
		Completion: func(messages []kafka.Message, _ error) {
			for _, m := range messages {
				m.WriterData.(*written).offset = m.Offset
			}
		},
	}}, err
}

// Close does not wait for the remaining retries of a write that timed out.
func (p producer) Close() { go p.Writer.Close() }

func (p producer) Write(a client.Asked) ([]client.Result, error) {
	var all []kafka.Message
	for _, r := range a.Resources {
		for _, from := range r.Records {
			m := kafka.Message{Topic: r.Topic, Key: from.Key, Value: from.Value, WriterData: &written{partition: int(r.Partition)}}
			if from.Timestamp != nil {
				m.Time = time.UnixMilli(*from.Timestamp)
			}
			for _, h := range from.Headers {
				m.Headers = append(m.Headers, kafka.Header{Key: string(h.Key), Value: h.Value})
			}
			all = append(all, m)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), a.Timeout())
	defer cancel()
	errs := make(kafka.WriteErrors, len(all))
	if err := p.WriteMessages(ctx, all...); err != nil && !errors.As(err, &errs) {
		return nil, client.Coded(err, outcome)
	}
	var results []client.Result
	for _, r := range a.Resources {
		results = append(results, client.Written(r, func(at int) (int64, error) {
			return all[at].WriterData.(*written).offset, errs[at]
		}, outcome))
		all, errs = all[len(r.Records):], errs[len(r.Records):]
	}
	return results, nil
}

func consume(a client.Asked) ([]client.Result, error) {
	login, err := mechanism(a.SASL)
	if err != nil {
		return nil, err
	}
	config := kafka.ReaderConfig{
		Brokers: a.Servers(), MaxWait: 100 * time.Millisecond,
		Dialer: &kafka.Dialer{Timeout: a.Timeout(), TLS: a.TLS.Config, SASLMechanism: login},
	}
	if a.ReadCommitted {
		config.IsolationLevel = kafka.ReadCommitted
	}
	shown := client.Show(a, outcome)
	defer shown.End()
	if a.Group != "" {
		config.GroupID, config.StartOffset = a.Group, kafka.FirstOffset
		// Brokers reject a session timeout below 6 s.
		config.RebalanceTimeout, config.SessionTimeout = a.Timeout(), max(a.Timeout(), 6*time.Second)
		for _, r := range a.Resources {
			config.GroupTopics = append(config.GroupTopics, r.Topic)
		}
		read(shown, kafka.NewReader(config), shown.FailAll)
		return shown.Results(nil)
	}
	// A reader has one partition.
	var all sync.WaitGroup
	for _, r := range a.Resources {
		config.Topic, config.Partition = r.Topic, int(r.Partition)
		reader := kafka.NewReader(config)
		if err := reader.SetOffset(r.Offset); err != nil {
			return nil, err
		}
		all.Go(func() { read(shown, reader, func(err error) { shown.Fail(r.Topic, r.Partition, err) }) })
	}
	all.Wait()
	return shown.Results(nil)
}

func read(shown *client.Shown, reader *kafka.Reader, fail func(error)) {
	defer reader.Close()
	for shown.Err() == nil {
		m, err := reader.ReadMessage(shown)
		if err != nil {
			if shown.Err() == nil {
				fail(err)
			}
			continue
		}
		at := m.Time.UnixMilli()
		record := client.Record{Offset: m.Offset, Timestamp: &at, Key: m.Key, Value: m.Value}
		for _, h := range m.Headers {
			record.Headers = append(record.Headers, client.Header{Key: []byte(h.Key), Value: h.Value})
		}
		shown.Add(m.Topic, int32(m.Partition), record)
	}
}
