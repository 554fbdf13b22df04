// Package client speaks the adapter protocol for clients that are written in Go.
package client

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// Asked is a request from the suite.
type Asked struct {
	Op            string
	ID            json.RawMessage
	Protocol      int
	Client        string
	Bootstrap     string
	Resources     []Resource
	Synonyms      bool
	Documentation bool
	ValidateOnly  bool `json:"validate_only"`
	TimeoutMs     int  `json:"timeout_ms"`
	SASL          Login
	TLS           TLS
	ProducerSettings
	Abort         bool
	Count         int
	ReadCommitted bool `json:"read_committed"`
	Group         string
}

// Timeout is the client's own timeout.
func (a Asked) Timeout() time.Duration { return time.Duration(a.TimeoutMs) * time.Millisecond }

// Servers returns the bootstrap servers.
func (a Asked) Servers() []string { return strings.Split(a.Bootstrap, ",") }

// Resource is a requested resource. A topic has a Name, a config resource has a ResourceType and a ResourceName, and a
// partition has a Topic and a Partition.
type Resource struct {
	Name              string
	GroupID           string
	NumPartitions     int32
	Count             int32
	ReplicationFactor int16
	ResourceType      int8
	ResourceName      string
	ConfigurationKeys []string
	Configs           []Config
	Topic             string
	Partition         int32
	Offset            int64
	Timestamp         int64
	Records           []Record
}

// Config is a config to alter.
type Config struct {
	Name            string
	Value           *string
	ConfigOperation int8
}

// Result is the client's result for a resource, with the definition's field names.
type Result map[string]any

// Of returns a result that only identifies its resource.
func Of(r Resource) Result {
	if r.Name != "" {
		return Result{"Name": r.Name}
	} else if r.GroupID != "" {
		return Result{"GroupId": r.GroupID}
	} else if r.Topic != "" {
		return Result{"Topic": r.Topic, "Partition": r.Partition}
	}
	return Result{"ResourceType": r.ResourceType, "ResourceName": r.ResourceName}
}

// InOrder returns a result for each requested resource, in request order, followed by unrequested results.
func InOrder(a Asked, results []Result) []Result {
	var shown []Result
	rest := slices.Clone(results)
	for _, r := range a.Resources {
		of := Of(r)
		at := slices.IndexFunc(rest, func(result Result) bool {
			return !slices.ContainsFunc([]string{"Name", "ResourceType", "ResourceName", "Topic", "Partition"}, func(field string) bool {
				return result[field] != of[field]
			})
		})
		if at < 0 {
			of["error"] = "the client returned no result for this resource"
			shown = append(shown, of)
		} else {
			shown = append(shown, rest[at])
			rest = slices.Delete(rest, at, at+1)
		}
	}
	return append(shown, rest...)
}

// Refused is the error of a client that sent nothing.
type Refused struct{ Why error }

func (r Refused) Error() string { return r.Why.Error() }

// Unsupported is the error for a call that the client cannot express.
type Unsupported string

func (u Unsupported) Error() string { return string(u) }

// Code is an error of a whole call, with the broker's error code.
type Code struct {
	Why  error
	Code any
}

func (c Code) Error() string { return c.Why.Error() }

// Coded wraps the error of a whole call in a Code if its outcome has an error code.
func Coded(err error, outcome func(error) Result) error {
	if err == nil {
		return nil
	} else if code, ok := outcome(err)["ErrorCode"]; ok {
		return Code{err, code}
	}
	return err
}

// Cluster is the client's description of the cluster.
type Cluster struct {
	Brokers []Result
	// ClusterId is nil if the client does not show it.
	ClusterId    *string `json:",omitempty"`
	ControllerId *int    `json:",omitempty"`
}

// Library is a client library; C is its client object.
type Library[C any] struct {
	// Peer is its name in the suite, Module its Go module.
	Peer, Module string
	// Operations are declared in the handshake.
	Operations map[string]any
	Connect    func(Asked) (C, error)
	Call       func(C, Asked) ([]Result, error)
	// Cluster replaces Call for describe_cluster, which returns more than results.
	Cluster func(C, Asked) (Cluster, error)
	Close   func(C)
	// Producer makes a producer for produce.
	Producer func(Asked) (Producer, error)
	// Consume makes a consumer, reads with it, and closes it.
	Consume func(Asked) ([]Result, error)
	// Sessions is zero for an adapter without them.
	Sessions Sessions
}

// kept are the client objects that later operations use again.
type kept[C any] struct {
	clients   map[string]C
	producers map[producerKey]Producer
}

// Run speaks the adapter protocol until it is told to stop.
func (l Library[C]) Run() {
	in, out := json.NewDecoder(bufio.NewReader(os.Stdin)), json.NewEncoder(os.Stdout)
	out.SetEscapeHTML(false)
	objects := kept[C]{map[string]C{}, map[producerKey]Producer{}}
	sessions := map[string]session{}
	for {
		var line json.RawMessage
		var a Asked
		err := in.Decode(&line)
		if err == nil {
			// The arguments of a session may not fit Asked. Its other fields are filled all the same.
			err = json.Unmarshal(line, &a)
		}
		if err == io.EOF || a.Op == "stop" {
			return
		} else if a.Op == "open" || sessions[a.Client] != nil {
			answer := l.Sessions.answer(sessions, a.Client, line)
			answer["id"] = a.ID
			out.Encode(answer)
			continue
		} else if err != nil || a.Op == "start" && a.Protocol != 1 {
			fmt.Fprintf(os.Stderr, "%s adapter: invalid line for protocol 1: %v\n", l.Peer, err)
			os.Exit(2)
		}
		if a.Op == "start" {
			out.Encode(l.handshake())
			continue
		}
		answer := l.answer(objects, a)
		answer["id"] = a.ID
		out.Encode(answer)
	}
}

func (l Library[C]) handshake() map[string]any {
	handshake := map[string]any{"protocol": 1, "peer": l.Peer, "version": l.version(), "language": "go"}
	if l.Operations != nil {
		handshake["operations"] = l.Operations
	}
	if l.Sessions.Features != nil {
		handshake["sessions"] = l.Sessions.Features
	}
	return handshake
}

func (l Library[C]) version() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, dep := range info.Deps {
			if dep.Path == l.Module {
				return strings.TrimPrefix(dep.Version, "v")
			}
		}
	}
	return ""
}

func (l Library[C]) answer(objects kept[C], a Asked) (answer map[string]any) {
	defer func() {
		if why := recover(); why != nil {
			answer = map[string]any{"panic": fmt.Sprint(why)}
		}
	}()
	if a.Op == "close" && l.close(objects, a.Client) {
		return map[string]any{"value": struct{}{}}
	} else if _, ok := l.Operations[a.Op]; !ok {
		return map[string]any{"unsupported": "no operation " + a.Op}
	}
	value, err := l.perform(objects, a)
	var refused Refused
	var unsupported Unsupported
	var code Code
	switch {
	case errors.As(err, &refused):
		return map[string]any{"refused": err.Error()}
	case errors.As(err, &unsupported):
		return map[string]any{"unsupported": err.Error()}
	case errors.As(err, &code):
		return map[string]any{"error": err.Error(), "code": code.Code}
	case err != nil:
		return map[string]any{"error": err.Error()}
	}
	return map[string]any{"value": value}
}

// close says whether there was something to close.
func (l Library[C]) close(objects kept[C], name string) bool {
	client, found := objects.clients[name]
	if found {
		delete(objects.clients, name)
		l.Close(client)
	}
	for key, producer := range objects.producers {
		if key.client == name {
			delete(objects.producers, key)
			producer.Close()
			found = true
		}
	}
	return found
}

func (l Library[C]) perform(objects kept[C], a Asked) (any, error) {
	if a.Op == "produce" || a.Op == "consume" {
		do := l.Consume
		if a.Op == "produce" {
			do = func(a Asked) ([]Result, error) { return l.produce(objects.producers, a) }
		}
		results, err := do(a)
		return map[string]any{"Responses": append([]Result{}, results...)}, err
	}
	client, ok := objects.clients[a.Client]
	if !ok {
		made, err := l.Connect(a)
		if err != nil {
			return nil, err
		}
		client = made
		if a.Client != "" {
			objects.clients[a.Client] = client
		} else {
			defer l.Close(client)
		}
	}
	if a.Op == "describe_cluster" {
		cluster, err := l.Cluster(client, a)
		cluster.Brokers = append([]Result{}, cluster.Brokers...)
		return cluster, err
	}
	results, err := l.Call(client, a)
	if results == nil {
		results = []Result{}
	}
	field := map[string]string{
		"describe_configs": "Results", "create_topics": "Topics", "list_topics": "Topics", "list_groups": "Groups",
		"create_partitions": "Results", "delete_groups": "Results",
	}[a.Op]
	if field == "" {
		field = "Responses"
	}
	return map[string]any{field: results}, err
}
