package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"conform.local/client"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// sessions takes the option that selects the protocol of KIP-848, or nil for a release without it. There is no
// send_offsets, because the library commits offsets in a transaction only for a producer that is itself a member of the
// group. Neither Close nor EndTransaction flushes.
func sessions(consumerProtocol kgo.Opt) client.Sessions {
	features := []string{
		"producer", "idempotent", "transactions", "delivery_timeout", "consumer", "seek", "read_committed", "group",
		"plain", "scram-sha-256", "scram-sha-512", "linger", "compression", "pause", "auto_commit", "pattern", "rack",
		"topics", "new_topics", "buffer", "range", "roundrobin", "sticky", "cooperative_sticky",
	}
	if consumerProtocol != nil {
		features = append(features, "consumer_protocol")
	}
	return client.Sessions{
		Features: features,
		Producer: newSender,
		Consumer: func(s client.Settings, inbox *client.Inbox) (client.Receiver, error) {
			return newReceiver(s, inbox, consumerProtocol), nil
		},
		Outcome: shownError,
	}
}

// The library's limit for a timeout, and the defaults that must stay below other settings.
const leastTimeout, metadataMinAge, fetchMaxWait = 100 * time.Millisecond, 5 * time.Second, 5 * time.Second

func sessionOptions(s client.Settings) []kgo.Opt {
	options := access(s.Servers(), s.SASL, s.TLS)
	if age := s.MetadataAge.Duration(); age != 0 {
		options = append(options, kgo.MetadataMaxAge(age), kgo.MetadataMinAge(min(age, metadataMinAge)))
	}
	return options
}

// sender is idempotent even if nobody asks: that is the default.
type sender struct {
	*kgo.Client
	commitError error
}

func newSender(s client.Settings) (client.Sender, error) {
	options := append(sessionOptions(s), kgo.RecordPartitioner(partitioner{}))
	if s.RequestTimeout != 0 {
		// The client waits for the sum of both.
		half := max(s.RequestTimeout.Duration()/2, leastTimeout)
		options = append(options, kgo.ProduceRequestTimeout(half), kgo.RequestTimeoutOverhead(half))
	}
	if s.Linger != 0 {
		options = append(options, kgo.ProducerLinger(min(s.Linger.Duration(), time.Minute)))
	}
	if s.BufferBytes != 0 {
		options = append(options, kgo.MaxBufferedBytes(s.BufferBytes))
	}
	if s.Compression == "gzip" {
		options = append(options, kgo.ProducerBatchCompression(kgo.GzipCompression()))
	}
	if s.DeliveryTimeout != 0 {
		options = append(options, kgo.RecordDeliveryTimeout(max(s.DeliveryTimeout.Duration(), time.Second)))
	}
	if s.TransactionalID != "" {
		options = append(options, kgo.TransactionalID(s.TransactionalID))
	}
	made, err := kgo.NewClient(options...)
	if err == nil && s.TransactionalID != "" {
		if _, _, err = made.ProducerID(context.Background()); err != nil {
			made.Close()
		}
	}
	return &sender{Client: made}, err
}

func (s *sender) Send(ctx context.Context, from *client.Outgoing) {
	record := &kgo.Record{Topic: from.Topic, Partition: anyPartition, Key: from.Key, Value: from.Value}
	if from.Partition != nil {
		record.Partition = *from.Partition
	}
	for _, h := range from.Headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(h.Key), Value: h.Value})
	}
	s.Produce(ctx, record, func(r *kgo.Record, err error) { from.Done(r.Partition, r.Offset, err) })
}

func (s *sender) Begin() error {
	s.commitError = nil
	return s.BeginTransaction()
}

func (s *sender) Commit() error {
	s.commitError = s.EndTransaction(context.Background(), kgo.TryCommit)
	return s.commitError
}

// The documentation of EndTransaction forbids a second call after any other final answer of the broker.
var abortable = []*kerr.Error{kerr.OperationNotAttempted, kerr.TransactionAbortable, kerr.UnknownServerError}

func (s *sender) Abort() error {
	var answer *kerr.Error
	if errors.As(s.commitError, &answer) && !answer.Retriable && !slices.Contains(abortable, answer) {
		return s.commitError
	}
	return s.EndTransaction(context.Background(), kgo.TryAbort)
}

const anyPartition = -1

// partitioner obeys a record that names its partition, and leaves the others to the library's default partitioner.
type partitioner struct{ kgo.TopicBackupPartitioner }

func (partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return partitioner{kgo.UniformBytesPartitioner(64<<10, true, true, nil).ForTopic(topic).(kgo.TopicBackupPartitioner)}
}

func (p partitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != anyPartition || p.TopicBackupPartitioner.RequiresConsistency(r)
}

func (p partitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition != anyPartition {
		return int(r.Partition)
	}
	return p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
}

type receiver struct {
	options []kgo.Opt
	inbox   *client.Inbox
	// client is made by Assign or Subscribe, because what it reads is one of its options.
	client *kgo.Client
}

func newReceiver(s client.Settings, inbox *client.Inbox, consumerProtocol kgo.Opt) *receiver {
	options := append(sessionOptions(s), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.Rack(s.Rack))
	if timeout := max(s.RequestTimeout.Duration(), leastTimeout); s.RequestTimeout != 0 {
		options = append(options, kgo.RequestTimeoutOverhead(timeout), kgo.FetchMaxWait(min(timeout/2, fetchMaxWait)))
	}
	if s.ReadCommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if s.Group != "" {
		options = append(options, groupOptions(s, inbox)...)
	}
	if s.Protocol == "consumer" {
		options = append(options, consumerProtocol)
	}
	return &receiver{options: options, inbox: inbox}
}

var balancers = map[string]func() kgo.GroupBalancer{
	"range": kgo.RangeBalancer, "roundrobin": kgo.RoundRobinBalancer, "sticky": kgo.StickyBalancer,
	"cooperative_sticky": kgo.CooperativeStickyBalancer,
}

func groupOptions(s client.Settings, inbox *client.Inbox) []kgo.Opt {
	note := func(change string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			inbox.Rebalance(change, partitions)
		}
	}
	options := []kgo.Opt{kgo.ConsumerGroup(s.Group)}
	if s.AutoCommit != 0 {
		// Rebalances go untold, because a callback would replace the library's own commit of revoked partitions.
		options = append(options, kgo.AutoCommitInterval(max(s.AutoCommit.Duration(), leastTimeout)))
	} else {
		options = append(options,
			// The documentation advises an application that commits or seeks to block rebalances while it has records.
			kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
			kgo.OnPartitionsAssigned(note("assigned")), kgo.OnPartitionsRevoked(note("revoked")), kgo.OnPartitionsLost(note("lost")),
		)
	}
	if s.Assignor != "" {
		options = append(options, kgo.Balancers(balancers[s.Assignor]()))
	}
	if s.SessionTimeout != 0 {
		options = append(options, kgo.SessionTimeout(s.SessionTimeout.Duration()))
	}
	if s.Heartbeat != 0 {
		options = append(options, kgo.HeartbeatInterval(s.Heartbeat.Duration()))
	}
	if s.RebalanceTimeout != 0 {
		options = append(options, kgo.RebalanceTimeout(s.RebalanceTimeout.Duration()))
	}
	return options
}

func (r *receiver) start(what ...kgo.Opt) (err error) {
	r.client, err = kgo.NewClient(append(r.options, what...)...)
	return err
}

func (r *receiver) Assign(positions []client.Position) error {
	partitions := map[string]map[int32]kgo.Offset{}
	for _, p := range positions {
		if partitions[p.Topic] == nil {
			partitions[p.Topic] = map[int32]kgo.Offset{}
		}
		partitions[p.Topic][p.Partition] = kgo.NewOffset().At(p.Offset)
	}
	return r.start(kgo.ConsumePartitions(partitions))
}

func (r *receiver) Subscribe(topics []string) error { return r.start(kgo.ConsumeTopics(topics...)) }

func (r *receiver) SubscribePattern(pattern string) error {
	return r.start(kgo.ConsumeTopics(pattern), kgo.ConsumeRegex())
}

func (r *receiver) Poll(ctx context.Context) {
	r.client.AllowRebalance()
	fetches := r.client.PollRecords(ctx, client.MaxPoll)
	if fetches.NumRecords() == 0 {
		r.client.AllowRebalance()
	}
	fetches.EachRecord(func(from *kgo.Record) {
		at := client.Position{Topic: from.Topic, Partition: from.Partition, Offset: from.Offset}
		record := client.Incoming{Position: at, Key: from.Key, Value: from.Value}
		for _, h := range from.Headers {
			record.Headers = append(record.Headers, client.Header{Key: []byte(h.Key), Value: h.Value})
		}
		r.inbox.Add(record)
	})
	fetches.EachError(func(topic string, _ int32, err error) {
		// The end of the poll's own time comes as an error without a topic.
		if topic != "" || !errors.Is(err, ctx.Err()) {
			r.inbox.Fail(err)
		}
	})
}

func (r *receiver) SeekTo(p client.Position) error {
	r.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{p.Topic: {p.Partition: {Epoch: -1, Offset: p.Offset}}})
	return nil
}

func (r *receiver) Pause(topic string, partition int32) {
	r.client.PauseFetchPartitions(map[string][]int32{topic: {partition}})
}

func (r *receiver) Resume(topic string, partition int32) {
	r.client.ResumeFetchPartitions(map[string][]int32{topic: {partition}})
}

func (r *receiver) Commit() error { return r.client.CommitUncommittedOffsets(context.Background()) }

func (r *receiver) Close() error {
	if r.client != nil {
		r.client.CloseAllowingRebalance()
	}
	return nil
}
