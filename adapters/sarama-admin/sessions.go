package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"conform.local/client"
	"github.com/IBM/sarama"
)

// The library has no seek, no delivery timeout, no patterns and no groups of KIP-848. Its Pause only stops new
// fetches, so the records in its buffer still come.
var sessions = client.Sessions{
	Features: []string{
		"producer", "idempotent", "transactions", "send_offsets", "consumer", "read_committed", "group",
		"plain", "scram-sha-256", "scram-sha-512", "linger", "compression", "finish", "end_unflushed", "end_offset",
		"auto_commit", "rack", "topics", "range", "roundrobin", "sticky", "commit_on_revoke",
	},
	Producer: newSender,
	Consumer: newReceiver,
	Outcome:  brokerOutcome,
}

var strategies = map[string]func() sarama.BalanceStrategy{
	"range": sarama.NewBalanceStrategyRange, "roundrobin": sarama.NewBalanceStrategyRoundRobin,
	"sticky": sarama.NewBalanceStrategySticky,
}

func sessionConfig(s client.Settings) *sarama.Config {
	config := access(s.SASL, s.TLS)
	s.RequestTimeout.Override(&config.Net.ReadTimeout)
	s.MetadataAge.Override(&config.Metadata.RefreshFrequency)
	return config
}

type sender struct {
	sarama.AsyncProducer
	// readers pass on the results until the producer closes its channels.
	readers *sync.WaitGroup
}

func newSender(s client.Settings) (client.Sender, error) {
	config := sessionConfig(s)
	config.Producer.RequiredAcks, config.Producer.Return.Successes = sarama.WaitForAll, true
	s.Linger.Override(&config.Producer.Flush.Frequency)
	if s.Compression == "gzip" {
		config.Producer.Compression = sarama.CompressionGZIP
	}
	usual := config.Producer.Partitioner
	config.Producer.Partitioner = func(topic string) sarama.Partitioner {
		return partitioner{usual(topic).(sarama.DynamicConsistencyPartitioner)}
	}
	if s.Idempotent || s.TransactionalID != "" {
		config.Producer.Idempotent, config.Net.MaxOpenRequests = true, 1
		config.Producer.Transaction.ID = s.TransactionalID
	}
	made, err := sarama.NewAsyncProducer(s.Servers(), config)
	if err != nil {
		return nil, err
	}
	readers := new(sync.WaitGroup)
	readers.Go(func() {
		for m := range made.Successes() {
			m.Metadata.(*client.Outgoing).Done(m.Partition, m.Offset, nil)
		}
	})
	readers.Go(func() {
		for failed := range made.Errors() {
			// The library's own messages, such as the end of a transaction, have no metadata.
			if record, ok := failed.Msg.Metadata.(*client.Outgoing); ok {
				record.Done(failed.Msg.Partition, failed.Msg.Offset, failed.Err)
			}
		}
	})
	return sender{made, readers}, nil
}

func (s sender) Send(ctx context.Context, from *client.Outgoing) {
	message := &sarama.ProducerMessage{Topic: from.Topic, Metadata: from}
	if from.Key != nil {
		message.Key = sarama.ByteEncoder(from.Key)
	}
	if from.Value != nil {
		message.Value = sarama.ByteEncoder(from.Value)
	}
	for _, h := range from.Headers {
		message.Headers = append(message.Headers, sarama.RecordHeader{Key: h.Key, Value: h.Value})
	}
	select {
	case s.Input() <- message:
	case <-ctx.Done():
	}
}

func (s sender) Begin() error { return s.BeginTxn() }

func (s sender) Commit() error {
	return s.retriableUnless(sarama.ProducerTxnFlagFatalError|sarama.ProducerTxnFlagAbortableError, s.CommitTxn())
}

func (s sender) Abort() error {
	return s.retriableUnless(sarama.ProducerTxnFlagFatalError, s.AbortTxn())
}

// retriableUnless follows the library's example of a transactional producer, which repeats a call in all other states.
func (s sender) retriableUnless(states sarama.ProducerTxnStatusFlag, err error) error {
	if err != nil && s.TxnStatus()&states == 0 {
		return client.Retriable{Why: err}
	}
	return err
}

func (s sender) SendOffsets(group string, positions []client.Position) error {
	return s.AddOffsetsToTxn(offsetsByTopic(positions), group)
}

func offsetsByTopic(positions []client.Position) map[string][]*sarama.PartitionOffsetMetadata {
	offsets := map[string][]*sarama.PartitionOffsetMetadata{}
	for _, p := range positions {
		offset := &sarama.PartitionOffsetMetadata{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: -1}
		offsets[p.Topic] = append(offsets[p.Topic], offset)
	}
	return offsets
}

// Finish is the documented shutdown for an application that wants the results. The library's Close discards successes.
func (s sender) Finish() error {
	s.AsyncClose()
	s.readers.Wait()
	return nil
}

func (s sender) Close() { s.AsyncClose() }

// partitioner obeys a record that names its partition, and leaves the others to the library's default partitioner.
type partitioner struct {
	sarama.DynamicConsistencyPartitioner
}

func namedPartition(m *sarama.ProducerMessage) *int32 { return m.Metadata.(*client.Outgoing).Partition }

func (p partitioner) Partition(m *sarama.ProducerMessage, count int32) (int32, error) {
	if partition := namedPartition(m); partition != nil {
		return *partition, nil
	}
	return p.DynamicConsistencyPartitioner.Partition(m, count)
}

func (p partitioner) MessageRequiresConsistency(m *sarama.ProducerMessage) bool {
	return namedPartition(m) != nil || p.DynamicConsistencyPartitioner.MessageRequiresConsistency(m)
}

const (
	// nextRecord is how long a poll that has a record waits for another.
	nextRecord = time.Millisecond
	// commitErrors is how long the errors of a commit may take to reach the group's channel.
	commitErrors = 50 * time.Millisecond
)

// receiver has either a consumer or a group.
type receiver struct {
	client   sarama.Client
	consumer sarama.Consumer
	group    sarama.ConsumerGroup
	groupID  string
	inbox    *client.Inbox
	life     context.Context
	end      context.CancelFunc
	workers  sync.WaitGroup
	// messages and failures have no buffer: their senders wait for a poll.
	messages chan *sarama.ConsumerMessage
	failures chan error
	// unfinished counts the records that wait for a poll, and those that the last poll returned.
	unfinished sync.WaitGroup
	returned   int
	// polledSession is that of the last record that a poll returned.
	polledSession sarama.ConsumerGroupSession

	lock    sync.Mutex
	session sarama.ConsumerGroupSession
	// committing collects the group's errors during a commit.
	committing *[]error
}

func newReceiver(s client.Settings, inbox *client.Inbox) (client.Receiver, error) {
	config := sessionConfig(s)
	config.Consumer.Return.Errors = true
	config.Consumer.MaxWaitTime = min(config.Consumer.MaxWaitTime, config.Net.ReadTimeout/2)
	config.Consumer.Offsets.AutoCommit.Enable, config.Consumer.Offsets.Initial = s.AutoCommit != 0, sarama.OffsetOldest
	s.AutoCommit.Override(&config.Consumer.Offsets.AutoCommit.Interval)
	config.RackID = s.Rack
	if s.ReadCommitted {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	if s.Assignor != "" {
		config.Consumer.Group.Rebalance.GroupStrategies = []sarama.BalanceStrategy{strategies[s.Assignor]()}
	}
	s.SessionTimeout.Override(&config.Consumer.Group.Session.Timeout)
	s.Heartbeat.Override(&config.Consumer.Group.Heartbeat.Interval)
	s.RebalanceTimeout.Override(&config.Consumer.Group.Rebalance.Timeout)
	r := &receiver{groupID: s.Group, inbox: inbox, messages: make(chan *sarama.ConsumerMessage), failures: make(chan error)}
	r.life, r.end = context.WithCancel(context.Background())
	var err error
	if r.client, err = sarama.NewClient(s.Servers(), config); err != nil {
		return nil, err
	}
	if s.Group == "" {
		r.consumer, err = sarama.NewConsumerFromClient(r.client)
	} else {
		r.group, err = sarama.NewConsumerGroupFromClient(s.Group, r.client)
	}
	return r, err
}

func (r *receiver) Assign(positions []client.Position) error {
	for _, p := range positions {
		if err := r.read(p); err != nil {
			return err
		}
	}
	return nil
}

// read goes to the first record if the offset is out of range. Only a group has a setting for that; a plain consumer
// leaves it to its application.
func (r *receiver) read(p client.Position) error {
	partition, err := r.consumer.ConsumePartition(p.Topic, p.Partition, p.Offset)
	if errors.Is(err, sarama.ErrOffsetOutOfRange) {
		r.inbox.Fail(err)
		partition, err = r.consumer.ConsumePartition(p.Topic, p.Partition, sarama.OffsetOldest)
	}
	if err != nil {
		return err
	}
	r.workers.Go(func() {
		var last error
		var reporter sync.WaitGroup
		reporter.Go(func() {
			for last = range partition.Errors() {
				r.inbox.Fail(last)
			}
		})
		r.offer(r.life, partition.Messages())
		partition.AsyncClose()
		for range partition.Messages() {
		}
		reporter.Wait()
		if r.life.Err() == nil && errors.Is(last, sarama.ErrOffsetOutOfRange) {
			p.Offset = sarama.OffsetOldest
			if err := r.read(p); err != nil {
				r.inbox.Fail(err)
			}
		}
	})
	return nil
}

func (r *receiver) Subscribe(topics []string) error {
	go func() {
		for err := range r.group.Errors() {
			r.lock.Lock()
			if r.committing != nil {
				*r.committing = append(*r.committing, err)
			} else {
				r.inbox.Fail(err)
			}
			r.lock.Unlock()
		}
	}()
	r.workers.Go(func() {
		// A session ends with each rebalance.
		for r.life.Err() == nil {
			if err := r.group.Consume(r.life, topics, r); err != nil {
				select {
				case r.failures <- err:
				case <-r.life.Done():
				}
			}
		}
	})
	return nil
}

func (r *receiver) Setup(session sarama.ConsumerGroupSession) error {
	r.change("assigned", session.Claims(), session)
	return nil
}

func (r *receiver) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	// A cooperative rebalance commits as soon as this returns, and the poll may not have marked its record by then.
	if last := r.offer(session.Context(), claim.Messages()); last != nil {
		session.MarkMessage(last, "")
	}
	return nil
}

// Cleanup waits until the application is done with its records, as it would if it worked inside ConsumeClaim.
func (r *receiver) Cleanup(session sarama.ConsumerGroupSession) error {
	r.unfinished.Wait()
	r.change("revoked", session.Claims(), nil)
	return nil
}

func (r *receiver) change(change string, claims map[string][]int32, session sarama.ConsumerGroupSession) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.session = session
	r.inbox.Rebalance(change, claims)
}

// offer holds each message until a poll takes it. It returns the last that was taken.
func (r *receiver) offer(ctx context.Context, messages <-chan *sarama.ConsumerMessage) (last *sarama.ConsumerMessage) {
	for {
		select {
		case m, open := <-messages:
			if !open {
				return
			}
			r.unfinished.Add(1)
			select {
			case r.messages <- m:
				last = m
			case <-ctx.Done():
				r.unfinished.Done()
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

func (r *receiver) finishRecords() {
	for ; r.returned > 0; r.returned-- {
		r.unfinished.Done()
	}
}

func (r *receiver) Poll(ctx context.Context) {
	r.finishRecords()
	var pause <-chan time.Time
	for timeout := ctx.Done(); r.returned < client.MaxPoll; timeout, pause = nil, time.After(nextRecord) {
		select {
		case m := <-r.messages:
			r.take(m)
		case err := <-r.failures:
			r.inbox.Fail(err)
			return
		case <-timeout:
			return
		case <-pause:
			return
		}
	}
}

func (r *receiver) take(m *sarama.ConsumerMessage) {
	at := client.Position{Topic: m.Topic, Partition: m.Partition, Offset: m.Offset}
	record := client.Incoming{Position: at, Key: m.Key, Value: m.Value}
	for _, h := range m.Headers {
		record.Headers = append(record.Headers, client.Header{Key: h.Key, Value: h.Value})
	}
	r.inbox.Add(record)
	r.returned++
	r.lock.Lock()
	defer r.lock.Unlock()
	if r.session != nil {
		r.session.MarkMessage(m, "")
		r.polledSession = r.session
	}
}

// Commit fails with what the group reports meanwhile, because the library's call has no result.
func (r *receiver) Commit() error {
	var errs []error
	r.lock.Lock()
	session := r.session
	if session == nil {
		r.lock.Unlock()
		return errors.New("the group has no session to commit with")
	}
	r.committing = &errs
	// The session must not end during its commit.
	session.Commit()
	r.lock.Unlock()
	time.Sleep(commitErrors)
	r.lock.Lock()
	defer r.lock.Unlock()
	r.committing = nil
	return errors.Join(errs...)
}

func (r *receiver) Lookups() map[string]client.Lookup {
	return map[string]client.Lookup{"end_offset": r.endOffset}
}

func (r *receiver) endOffset(topic string, partition int32) (int64, error) {
	return r.client.GetOffset(topic, partition, sarama.OffsetNewest)
}

func (r *receiver) Close() error {
	defer r.client.Close()
	r.end()
	r.finishRecords()
	if r.group != nil {
		return r.group.Close()
	}
	r.workers.Wait()
	return r.consumer.Close()
}
