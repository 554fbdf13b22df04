package client

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// MaxPoll is the most records that a poll may return.
const MaxPoll = 500

// Receiver is the consumer of a session. It may also implement the interfaces below.
type Receiver interface {
	Assign([]Position) error
	Subscribe(topics []string) error
	// Poll adds up to MaxPoll records to the inbox. It waits for the first until the context ends.
	Poll(context.Context)
	Commit() error
	Close() error
}

// Seeker is a consumer that can change its position.
type Seeker interface{ SeekTo(Position) error }

// PatternSubscriber is a consumer that subscribes to a regular expression.
type PatternSubscriber interface{ SubscribePattern(string) error }

// Pauser is a consumer that can withhold the records of a partition, also those that it has fetched.
type Pauser interface {
	Pause(topic string, partition int32)
	Resume(topic string, partition int32)
}

// OffsetFinder is a consumer that looks up offsets. Lookups has those of position, committed and end_offset that it has.
type OffsetFinder interface{ Lookups() map[string]Lookup }

// Lookup returns an offset, which is negative if the library says that there is none.
type Lookup func(topic string, partition int32) (int64, error)

// Incoming is a record that a poll returns.
type Incoming struct {
	Position
	Key, Value Bytes
	Headers    []Header `json:",omitempty"`
}

// Inbox collects the result of the next poll, and is safe for concurrent use.
type Inbox struct {
	show               func(error) Result
	revokeTime         time.Duration
	lock               sync.Mutex
	records            []Incoming
	rebalances, errors []Result
}

// Add adds a record. Only Poll may call it.
func (in *Inbox) Add(record Incoming) {
	in.lock.Lock()
	defer in.lock.Unlock()
	in.records = append(in.records, record)
}

// Rebalance notes that partitions were assigned, revoked or lost. Call it in the library's callback.
func (in *Inbox) Rebalance(change string, partitions map[string][]int32) {
	shown := []Result{}
	for _, topic := range slices.Sorted(maps.Keys(partitions)) {
		for _, partition := range partitions[topic] {
			shown = append(shown, Result{"Topic": topic, "Partition": partition})
		}
	}
	if change == "revoked" && len(shown) > 0 {
		defer time.Sleep(in.revokeTime)
	}
	in.lock.Lock()
	defer in.lock.Unlock()
	in.rebalances = append(in.rebalances, Result{change: shown})
}

// Fail notes an error.
func (in *Inbox) Fail(err error) {
	in.lock.Lock()
	defer in.lock.Unlock()
	in.errors = append(in.errors, in.show(err))
}

func (in *Inbox) take() Result {
	in.lock.Lock()
	defer in.lock.Unlock()
	taken := Result{"Records": append([]Incoming{}, in.records...)}
	if in.rebalances != nil {
		taken["Rebalances"] = in.rebalances
	}
	if in.errors != nil {
		taken["Errors"] = in.errors
	}
	in.records, in.rebalances, in.errors = nil, nil, nil
	return taken
}

type consumerSession struct {
	receiver Receiver
	inbox    *Inbox
}

func (s Sessions) openConsumer(settings Settings) (session, error) {
	inbox := &Inbox{show: s.show, revokeTime: settings.Revoke.Duration()}
	receiver, err := s.Consumer(settings, inbox)
	return consumerSession{receiver, inbox}, err
}

func (c consumerSession) perform(r request) (Result, error) {
	seeker, seeks := c.receiver.(Seeker)
	subscriber, hasPatterns := c.receiver.(PatternSubscriber)
	pauser, pauses := c.receiver.(Pauser)
	finder, finds := c.receiver.(OffsetFinder)
	switch {
	case r.Op == "assign":
		return nil, c.receiver.Assign(r.Partitions)
	case r.Op == "subscribe" && r.Pattern == "":
		return nil, c.receiver.Subscribe(r.Topics)
	case r.Op == "subscribe" && hasPatterns:
		return nil, subscriber.SubscribePattern(r.Pattern)
	case r.Op == "poll":
		ctx, cancel := context.WithTimeout(context.Background(), r.Timeout.Duration())
		defer cancel()
		c.receiver.Poll(ctx)
		return c.inbox.take(), nil
	case r.Op == "seek" && seeks:
		return nil, seeker.SeekTo(r.Position)
	case r.Op == "pause" && pauses:
		pauser.Pause(r.Topic, r.Partition)
		return nil, nil
	case r.Op == "resume" && pauses:
		pauser.Resume(r.Topic, r.Partition)
		return nil, nil
	case finds && finder.Lookups()[r.Op] != nil:
		return shownOffset(finder.Lookups()[r.Op](r.Topic, r.Partition))
	case r.Op == "commit":
		return nil, c.receiver.Commit()
	case r.Op == "close":
		return nil, c.receiver.Close()
	}
	return nil, Unsupported("the consumer has no operation " + r.Op)
}

func shownOffset(offset int64, err error) (Result, error) {
	if offset < 0 {
		return Result{"Offset": nil}, err
	}
	return Result{"Offset": offset}, err
}
