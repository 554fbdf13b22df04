package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Sessions makes the producers and consumers that live across requests.
type Sessions struct {
	// Features are declared in the handshake.
	Features []string
	Producer func(Settings) (Sender, error)
	Consumer func(Settings, *Inbox) (Receiver, error)
	// Outcome converts an error to a result, which has an ErrorCode if the library tells the broker's code.
	Outcome func(error) Result
}

// With declares more features.
func (s Sessions) With(features ...string) Sessions {
	s.Features = slices.Concat(s.Features, features)
	return s
}

// Settings are the arguments of open. A zero value leaves the library's default.
type Settings struct {
	Kind             string
	Bootstrap        string
	SASL             Login
	TLS              TLS
	RequestTimeout   Millis `json:"request_timeout_ms"`
	MetadataAge      Millis `json:"metadata_age_ms"`
	Idempotent       bool
	TransactionalID  string `json:"transactional_id"`
	DeliveryTimeout  Millis `json:"delivery_timeout_ms"`
	Linger           Millis `json:"linger_ms"`
	BufferBytes      int    `json:"buffer_bytes"`
	Compression      string
	Assignor         string
	AutoCommit       Millis `json:"auto_commit_ms"`
	Rack             string
	ReadCommitted    bool `json:"read_committed"`
	Group            string
	Protocol         string
	SessionTimeout   Millis `json:"session_timeout_ms"`
	Heartbeat        Millis `json:"heartbeat_ms"`
	RebalanceTimeout Millis `json:"rebalance_timeout_ms"`
	Revoke           Millis `json:"revoke_ms"`
}

// Servers returns the bootstrap servers.
func (s Settings) Servers() []string { return strings.Split(s.Bootstrap, ",") }

// Millis is a time in milliseconds.
type Millis int

// Duration converts the time.
func (m Millis) Duration() time.Duration { return time.Duration(m) * time.Millisecond }

// Override replaces a default, unless m is zero.
func (m Millis) Override(setting *time.Duration) {
	if m != 0 {
		*setting = m.Duration()
	}
}

// Position is an offset in a partition.
type Position struct {
	Topic     string
	Partition int32
	Offset    int64
}

// Retriable is the error of a call that the library wants its application to repeat.
type Retriable struct{ Why error }

func (r Retriable) Error() string { return r.Why.Error() }
func (r Retriable) Unwrap() error { return r.Why }

// request is a request to a session.
type request struct {
	Op string
	Settings
	Position
	Records    []*Outgoing
	Offsets    []Position
	Partitions []Position
	Topics     []string
	Timeout    Millis `json:"timeout_ms"`
	Pattern    string
	Consumer   string
	// member is the open client that Consumer names.
	member Receiver
}

type session interface {
	// perform returns nil if the operation has no result.
	perform(request) (Result, error)
}

// unopened is a session whose open failed.
type unopened struct{}

func (unopened) perform(r request) (Result, error) {
	if r.Op != "close" {
		return nil, Unsupported("the session is not open")
	}
	return nil, nil
}

// answer replies to open, or to a request that names an open session.
func (s Sessions) answer(open map[string]session, name string, line []byte) (answer Result) {
	defer func() {
		if why := recover(); why != nil {
			answer = Result{"panic": fmt.Sprint(why)}
		}
	}()
	value, err := s.perform(open, name, line)
	if errors.As(err, new(Unsupported)) {
		return Result{"unsupported": err.Error()}
	} else if err != nil {
		return s.show(err)
	} else if value == nil {
		value = Result{}
	}
	return Result{"value": value}
}

func (s Sessions) perform(open map[string]session, name string, line []byte) (Result, error) {
	var r request
	if err := json.Unmarshal(line, &r); err != nil {
		return nil, Unsupported(err.Error())
	} else if r.Op == "open" {
		made, err := s.open(r.Settings)
		if open[name] = made; err != nil {
			open[name] = unopened{}
		}
		return nil, err
	} else if r.Op == "close" {
		defer delete(open, name)
	}
	if consumer, ok := open[r.Consumer].(consumerSession); ok {
		r.member = consumer.receiver
	}
	return open[name].perform(r)
}

func (s Sessions) open(settings Settings) (session, error) {
	switch {
	case settings.Kind == "producer" && s.Producer != nil:
		return s.openProducer(settings)
	case settings.Kind == "consumer" && s.Consumer != nil:
		return s.openConsumer(settings)
	}
	return nil, Unsupported("no session of the kind " + settings.Kind)
}

func (s Sessions) show(err error) Result {
	shown := Result{"error": err.Error()}
	if code, ok := s.Outcome(err)["ErrorCode"]; ok {
		shown["code"] = code
	}
	if errors.As(err, new(Retriable)) {
		shown["retriable"] = true
	}
	return shown
}
