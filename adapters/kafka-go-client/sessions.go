package main

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"conform.local/client"
	"github.com/segmentio/kafka-go"
)

// The Writer has no idempotence, transactions or delivery timeout. The Reader tells nothing about rebalances.
var sessions = client.Sessions{
	Features: []string{
		"producer", "consumer", "seek", "read_committed", "group", "plain", "scram-sha-256", "scram-sha-512",
		"linger", "compression", "finish", "position", "auto_commit", "topics", "range", "roundrobin",
	},
	Producer: newSender,
	Consumer: newReceiver,
	Outcome:  outcome,
}

type sender struct {
	writer    *kafka.Writer
	transport *kafka.Transport
}

func newSender(s client.Settings) (client.Sender, error) {
	login, err := mechanism(s.SASL)
	transport := &kafka.Transport{TLS: s.TLS.Config, SASL: login, MetadataTTL: s.MetadataAge.Duration()}
	var compression kafka.Compression
	if s.Compression == "gzip" {
		compression = kafka.Gzip
	}
	usual := &kafka.RoundRobin{}
	return sender{&kafka.Writer{
		Addr: kafka.TCP(s.Servers()...), Transport: transport, RequiredAcks: kafka.RequireAll, Async: true,
		ReadTimeout: s.RequestTimeout.Duration(), WriteTimeout: s.RequestTimeout.Duration(),
		BatchTimeout: s.Linger.Duration(), Compression: compression,
		Balancer: kafka.BalancerFunc(func(m kafka.Message, partitions ...int) int {
			if named := m.WriterData.(*client.Outgoing).Partition; named != nil {
				return int(*named)
			}
			return usual.Balance(m, partitions...)
		}),
		Completion: func(messages []kafka.Message, err error) {
			for _, m := range messages {
				m.WriterData.(*client.Outgoing).Done(int32(m.Partition), m.Offset, err)
			}
		},
	}, transport}, err
}

func (s sender) Send(ctx context.Context, from *client.Outgoing) {
	m := kafka.Message{Topic: from.Topic, Key: from.Key, Value: from.Value, WriterData: from}
	for _, h := range from.Headers {
		m.Headers = append(m.Headers, kafka.Header{Key: string(h.Key), Value: h.Value})
	}
	if err := s.writer.WriteMessages(ctx, m); err != nil {
		from.Done(-1, -1, err)
	}
}

func (s sender) Finish() error {
	defer s.transport.CloseIdleConnections()
	return s.writer.Close()
}

// Close works in the background, because the writer waits for its records.
func (s sender) Close() { go s.Finish() }

// moreRecords is how long a poll goes on after its first record or error.
const moreRecords = 2 * time.Millisecond

type topicPartition struct {
	topic     string
	partition int
}

type receiver struct {
	config kafka.ReaderConfig
	inbox  *client.Inbox
	// readers has one reader for a group, or one for each assigned partition.
	readers []*kafka.Reader
	// uncommitted has the last message of each partition that a poll has returned since the last commit.
	uncommitted map[topicPartition]kafka.Message
	// pending gets the result of the group's FetchMessage, which may outlast a poll.
	pending chan fetched
}

type fetched struct {
	message kafka.Message
	err     error
}

func newReceiver(s client.Settings, inbox *client.Inbox) (client.Receiver, error) {
	dialer := *kafka.DefaultDialer
	login, err := mechanism(s.SASL)
	dialer.TLS, dialer.SASLMechanism = s.TLS.Config, login
	s.RequestTimeout.Override(&dialer.Timeout)
	config := kafka.ReaderConfig{
		Brokers: s.Servers(), Dialer: &dialer, GroupID: s.Group,
		// MaxWait is the deadline of a fetch. The reader asks the broker for a shorter wait.
		MaxWait: s.RequestTimeout.Duration(), ReadBatchTimeout: s.RequestTimeout.Duration(),
		WatchPartitionChanges: s.MetadataAge != 0, PartitionWatchInterval: s.MetadataAge.Duration(),
		SessionTimeout: s.SessionTimeout.Duration(), HeartbeatInterval: s.Heartbeat.Duration(),
		RebalanceTimeout: s.RebalanceTimeout.Duration(), CommitInterval: s.AutoCommit.Duration(),
	}
	switch s.Assignor {
	case "range":
		config.GroupBalancers = []kafka.GroupBalancer{kafka.RangeGroupBalancer{}}
	case "roundrobin":
		config.GroupBalancers = []kafka.GroupBalancer{kafka.RoundRobinGroupBalancer{}}
	}
	if s.ReadCommitted {
		config.IsolationLevel = kafka.ReadCommitted
	}
	return &receiver{config: config, inbox: inbox, uncommitted: map[topicPartition]kafka.Message{}}, err
}

func (r *receiver) Assign(positions []client.Position) error {
	for _, p := range positions {
		config := r.config
		config.Topic, config.Partition = p.Topic, int(p.Partition)
		// The library has no reset for an offset beyond the end. With this, it leaves that to its application.
		config.OffsetOutOfRangeError = true
		reader := kafka.NewReader(config)
		r.readers = append(r.readers, reader)
		if err := reader.SetOffset(p.Offset); err != nil {
			return err
		}
	}
	return nil
}

func (r *receiver) Subscribe(topics []string) error {
	r.config.GroupTopics = topics
	r.readers = append(r.readers, kafka.NewReader(r.config))
	return nil
}

func (r *receiver) Poll(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	endSoon := sync.OnceFunc(func() { time.AfterFunc(moreRecords, cancel) })
	var all sync.WaitGroup
	for _, reader := range r.readers {
		all.Go(func() {
			defer endSoon()
			for range max(client.MaxPoll/len(r.readers), 1) {
				m, err := r.fetch(ctx, reader)
				if err != nil {
					if errors.Is(err, kafka.OffsetOutOfRange) && reader.Config().OffsetOutOfRangeError {
						err = errors.Join(err, reader.SetOffset(kafka.FirstOffset))
					}
					if !errors.Is(err, ctx.Err()) {
						r.inbox.Fail(err)
					}
					return
				}
				r.take(m)
				endSoon()
			}
		})
	}
	all.Wait()
	if r.config.CommitInterval != 0 {
		// With an interval, CommitMessages only marks the records.
		if err := r.commitMessages(); err != nil {
			r.inbox.Fail(err)
		}
	}
}

// fetch leaves a group's FetchMessage pending between polls. The library reports a failed join only to a pending call.
func (r *receiver) fetch(ctx context.Context, reader *kafka.Reader) (kafka.Message, error) {
	if r.config.GroupID == "" {
		return reader.FetchMessage(ctx)
	}
	if r.pending == nil {
		result := make(chan fetched, 1)
		r.pending = result
		go func() {
			message, err := reader.FetchMessage(context.Background())
			result <- fetched{message, err}
		}()
	}
	select {
	case result := <-r.pending:
		r.pending = nil
		return result.message, result.err
	case <-ctx.Done():
		return kafka.Message{}, ctx.Err()
	}
}

func (r *receiver) take(m kafka.Message) {
	at := client.Position{Topic: m.Topic, Partition: int32(m.Partition), Offset: m.Offset}
	record := client.Incoming{Position: at, Key: m.Key, Value: m.Value}
	for _, h := range m.Headers {
		record.Headers = append(record.Headers, client.Header{Key: []byte(h.Key), Value: h.Value})
	}
	r.inbox.Add(record)
	if r.config.GroupID != "" {
		r.uncommitted[topicPartition{m.Topic, m.Partition}] = m
	}
}

func (r *receiver) readerOf(topic string, partition int32) (*kafka.Reader, error) {
	for _, reader := range r.readers {
		if config := reader.Config(); config.GroupID != "" || config.Topic == topic && config.Partition == int(partition) {
			return reader, nil
		}
	}
	return nil, errors.New("the partition is not assigned")
}

// SeekTo fails in a group, with the reader's own error.
func (r *receiver) SeekTo(p client.Position) error {
	reader, err := r.readerOf(p.Topic, p.Partition)
	if err != nil {
		return err
	}
	return reader.SetOffset(p.Offset)
}

func (r *receiver) Lookups() map[string]client.Lookup {
	return map[string]client.Lookup{"position": r.position}
}

func (r *receiver) position(topic string, partition int32) (int64, error) {
	if r.config.GroupID != "" {
		return -1, client.Unsupported("a reader in a group does not tell its position")
	}
	reader, err := r.readerOf(topic, partition)
	if err != nil {
		return -1, err
	}
	return reader.Offset(), nil
}

func (r *receiver) Commit() error {
	if r.config.CommitInterval != 0 {
		return client.Unsupported("a reader with a commit interval cannot wait for a commit")
	}
	return r.commitMessages()
}

func (r *receiver) commitMessages() error {
	if len(r.uncommitted) == 0 {
		return nil
	}
	err := r.readers[0].CommitMessages(context.Background(), slices.Collect(maps.Values(r.uncommitted))...)
	if err == nil {
		clear(r.uncommitted)
	} else if code, ok := errors.AsType[kafka.Error](err); ok && code.Temporary() {
		return client.Retriable{Why: err}
	}
	return err
}

// Close closes all readers at once, because each waits for its last fetch.
func (r *receiver) Close() error {
	errs := make([]error, len(r.readers))
	var all sync.WaitGroup
	for i, reader := range r.readers {
		all.Go(func() { errs[i] = reader.Close() })
	}
	all.Wait()
	return errors.Join(errs...)
}
