// Speaks the adapter protocol for franz-go's kadm and kgo.
package main

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"strconv"

	"conform.local/client"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const topic, broker = 2, 4

func main() {
	client.Library[*kadm.Client]{
		Peer: "franz-go", Module: "github.com/twmb/franz-go",
		Operations: map[string]any{
			"describe_configs": map[string]any{
				"synonyms": true, "shows": []string{"ErrorMessage", "Value", "IsSensitive", "ConfigSource", "Synonyms", "Source"},
			},
			"alter_configs":             map[string]any{"validate_only": true, "shows": []string{"ErrorMessage"}},
			"incremental_alter_configs": map[string]any{"validate_only": true, "shows": []string{"ErrorMessage"}},
			"create_partitions":         map[string]any{"validate_only": true, "shows": []string{"ErrorMessage"}},
			"create_topics": map[string]any{
				"validate_only": true, "shows": []string{"ErrorMessage", "TopicId", "NumPartitions", "ReplicationFactor"},
			},
			"delete_topics": map[string]any{"shows": []string{"ErrorMessage"}},
			"list_topics": map[string]any{
				"plain": true, "scram-sha-256": true, "scram-sha-512": true, "tls": true, "shows": []string{
					"ErrorCode", "TopicId", "IsInternal", "Partitions", "PartitionIndex", "LeaderId", "ReplicaNodes", "IsrNodes",
				},
			},
			"list_groups":      map[string]any{"shows": []string{"ProtocolType", "GroupState", "GroupType"}},
			"delete_groups":    map[string]any{"shows": []string{}},
			"list_offsets":     map[string]any{"shows": []string{"Offset", "Timestamp", "LeaderEpoch"}},
			"describe_cluster": map[string]any{"shows": []string{"Host", "Port", "Rack"}},
			"produce": map[string]any{
				"gzip": true, "snappy": true, "lz4": true, "zstd": true,
				"idempotent": true, "transactional": true, "headers": true, "timestamps": true,
			},
			"consume": map[string]any{"read_committed": true, "group": true, "shows": []string{"Timestamp", "Headers"}},
		},
		Connect: func(a client.Asked) (*kadm.Client, error) {
			made, err := kgo.NewClient(access(a.Servers(), a.SASL, a.TLS)...)
			return kadm.NewClient(made), err
		},
		Call:     call,
		Cluster:  cluster,
		Close:    func(c *kadm.Client) { c.Close() },
		Producer: newProducer,
		Consume:  consume,
		Sessions: sessions(kgo.ServerSideBalancer()).With("committed", "end_offset"),
	}.Run()
}

func call(c *kadm.Client, a client.Asked) ([]client.Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), a.Timeout())
	defer cancel()
	if a.Op == "list_topics" || a.Op == "list_groups" {
		results, err := list(ctx, c, a.Op)
		return results, client.Coded(err, shownError)
	}
	if a.Op == "list_offsets" {
		results, err := offsets(ctx, c, a)
		return results, client.Coded(err, shownError)
	}
	if a.Op == "create_topics" || a.Op == "delete_topics" {
		results, err := topics(ctx, c, a)
		return inOrder(a, results), err
	}
	if a.Op == "delete_groups" {
		results, err := deleteGroups(ctx, c, a)
		return inOrder(a, results), err
	}
	if a.Op == "create_partitions" {
		results, err := createPartitions(ctx, c, a)
		return inOrder(a, results), err
	}
	names := map[int8][]string{}
	for _, r := range a.Resources {
		names[r.ResourceType] = append(names[r.ResourceType], r.ResourceName)
	}
	if len(names) != 1 || names[topic] == nil && names[broker] == nil {
		return nil, client.Unsupported("a call cannot mix topics and brokers")
	}
	var results map[string]client.Result
	var err error
	if a.Op == "describe_configs" {
		results, err = describe(ctx, c, names)
	} else {
		results, err = alter(ctx, c, a, names)
	}
	return inOrder(a, results), err
}

// inOrder returns a result for each requested resource.
func inOrder(a client.Asked, results map[string]client.Result) []client.Result {
	shown := make([]client.Result, len(a.Resources))
	for i, r := range a.Resources {
		shown[i] = client.Of(r)
		fields, ok := results[r.Name+r.ResourceName+r.GroupID]
		if !ok {
			fields = client.Result{"error": "the client returned no result for this resource"}
		}
		for name, value := range fields {
			shown[i][name] = value
		}
	}
	return shown
}

func list(ctx context.Context, c *kadm.Client, op string) ([]client.Result, error) {
	var shown []client.Result
	if op == "list_groups" {
		groups, err := c.ListGroups(ctx)
		for _, g := range groups {
			shown = append(shown, client.Result{
				"GroupId": g.Group, "ProtocolType": g.ProtocolType, "GroupState": g.State, "GroupType": g.GroupType,
			})
		}
		return shown, err
	}
	topics, err := c.ListTopicsWithInternal(ctx)
	for _, t := range topics {
		partitions := []any{}
		for _, p := range t.Partitions.Sorted() {
			partition := outcome(p.Err, "")
			partition["PartitionIndex"], partition["LeaderId"] = p.Partition, p.Leader
			partition["ReplicaNodes"], partition["IsrNodes"] = p.Replicas, p.ISR
			partitions = append(partitions, partition)
		}
		topic := outcome(t.Err, "")
		topic["Name"], topic["TopicId"], topic["IsInternal"], topic["Partitions"] = t.Topic, text(t.ID), t.IsInternal, partitions
		shown = append(shown, topic)
	}
	return shown, err
}

// offsets makes a call for each partition. Each call is about all partitions of a topic.
func offsets(ctx context.Context, c *kadm.Client, a client.Asked) ([]client.Result, error) {
	var results []client.Result
	for _, r := range a.Resources {
		list, ok := map[int64]func(context.Context, ...string) (kadm.ListedOffsets, error){
			-1: c.ListEndOffsets, -2: c.ListStartOffsets, -3: c.ListMaxTimestampOffsets,
			-4: c.ListLocalLogStartOffsets, -5: c.ListLatestRemoteOffsets,
		}[r.Timestamp]
		if r.Timestamp >= 0 {
			list = func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
				return c.ListOffsetsAfterMilli(ctx, r.Timestamp, topics...)
			}
		} else if !ok {
			return nil, client.Unsupported("no such offset")
		}
		shown, err := list(ctx, r.Topic)
		if err != nil {
			return nil, err
		}
		result := client.Of(r)
		if found, ok := shown.Lookup(r.Topic, r.Partition); ok {
			maps.Copy(result, outcome(found.Err, ""))
			result["Offset"], result["Timestamp"], result["LeaderEpoch"] = found.Offset, found.Timestamp, found.LeaderEpoch
		} else {
			result["error"] = "the client returned no offset"
		}
		results = append(results, result)
	}
	return results, nil
}

func cluster(c *kadm.Client, a client.Asked) (client.Cluster, error) {
	ctx, cancel := context.WithTimeout(context.Background(), a.Timeout())
	defer cancel()
	metadata, err := c.BrokerMetadata(ctx)
	if err != nil {
		return client.Cluster{}, err
	}
	controller := int(metadata.Controller)
	shown := client.Cluster{ClusterId: &metadata.Cluster, ControllerId: &controller}
	for _, broker := range metadata.Brokers {
		shown.Brokers = append(shown.Brokers, client.Result{
			"NodeId": broker.NodeID, "Host": broker.Host, "Port": broker.Port, "Rack": broker.Rack,
		})
	}
	return shown, nil
}

func text(id kadm.TopicID) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

func deleteGroups(ctx context.Context, c *kadm.Client, a client.Asked) (map[string]client.Result, error) {
	var names []string
	for _, r := range a.Resources {
		names = append(names, r.GroupID)
	}
	shown, err := c.DeleteGroups(ctx, names...)
	results := map[string]client.Result{}
	for name, r := range shown {
		results[name] = outcome(r.Err, "")
		delete(results[name], "ErrorMessage")
	}
	return results, err
}

func topics(ctx context.Context, c *kadm.Client, a client.Asked) (map[string]client.Result, error) {
	results := map[string]client.Result{}
	if a.Op == "delete_topics" {
		var names []string
		for _, r := range a.Resources {
			names = append(names, r.Name)
		}
		shown, err := c.DeleteTopics(ctx, names...)
		for name, r := range shown {
			results[name] = outcome(r.Err, r.ErrMessage)
		}
		return results, err
	}
	var names []string
	first, configs := a.Resources[0], map[string]*string{}
	for _, r := range a.Resources {
		names = append(names, r.Name)
		if r.NumPartitions != first.NumPartitions || !reflect.DeepEqual(r.Configs, first.Configs) {
			return nil, client.Unsupported("all topics of a call get the same settings")
		}
	}
	for _, config := range first.Configs {
		configs[config.Name] = config.Value
	}
	create := c.CreateTopics
	if a.ValidateOnly {
		create = c.ValidateCreateTopics
	}
	shown, err := create(ctx, first.NumPartitions, first.ReplicationFactor, configs, names...)
	for name, r := range shown {
		result := outcome(r.Err, r.ErrMessage)
		if r.Err == nil {
			result["TopicId"] = text(r.ID)
			result["NumPartitions"], result["ReplicationFactor"] = r.NumPartitions, r.ReplicationFactor
		}
		results[name] = result
	}
	return results, err
}

// createPartitions calls UpdatePartitions, which takes the new total. The library's CreatePartitions takes an increment.
func createPartitions(ctx context.Context, c *kadm.Client, a client.Asked) (map[string]client.Result, error) {
	var names []string
	for _, r := range a.Resources {
		names = append(names, r.Name)
		if r.Count != a.Resources[0].Count {
			return nil, client.Unsupported("all topics of a call get the same count")
		}
	}
	update := c.UpdatePartitions
	if a.ValidateOnly {
		update = c.ValidateUpdatePartitions
	}
	shown, err := update(ctx, int(a.Resources[0].Count), names...)
	results := map[string]client.Result{}
	for name, r := range shown {
		results[name] = outcome(r.Err, r.ErrMessage)
	}
	return results, err
}

func describe(ctx context.Context, c *kadm.Client, names map[int8][]string) (map[string]client.Result, error) {
	var shown kadm.ResourceConfigs
	var err error
	if topics := names[topic]; topics != nil {
		shown, err = c.DescribeTopicConfigs(ctx, topics...)
	} else {
		ids, wrong := nodes(names[broker])
		if wrong != nil {
			return nil, wrong
		}
		shown, err = c.DescribeBrokerConfigs(ctx, ids...)
	}
	results := map[string]client.Result{}
	for _, r := range shown {
		result := outcome(r.Err, r.ErrMessage)
		configs := []any{}
		for _, config := range r.Configs {
			synonyms := []any{}
			for _, s := range config.Synonyms {
				synonyms = append(synonyms, map[string]any{"Name": s.Key, "Value": s.Value, "Source": int8(s.Source)})
			}
			configs = append(configs, map[string]any{
				"Name": config.Key, "Value": config.Value, "IsSensitive": config.Sensitive,
				"ConfigSource": int8(config.Source), "Synonyms": synonyms,
			})
		}
		if r.Err == nil {
			result["Configs"] = configs
		}
		results[r.Name] = result
	}
	return results, err
}

func alter(ctx context.Context, c *kadm.Client, a client.Asked, names map[int8][]string) (map[string]client.Result, error) {
	for _, r := range a.Resources {
		if !reflect.DeepEqual(r.Configs, a.Resources[0].Configs) {
			return nil, client.Unsupported("all resources of a call get the same configs")
		}
	}
	configs := []kadm.AlterConfig{}
	for _, config := range a.Resources[0].Configs {
		op := kadm.IncrementalOp(config.ConfigOperation)
		configs = append(configs, kadm.AlterConfig{Op: op, Name: config.Name, Value: config.Value})
	}
	var shown kadm.AlterConfigsResponses
	var err error
	if topics := names[topic]; topics != nil {
		alter := map[[2]bool]func(context.Context, []kadm.AlterConfig, ...string) (kadm.AlterConfigsResponses, error){
			{false, false}: c.AlterTopicConfigsState, {false, true}: c.ValidateAlterTopicConfigsState,
			{true, false}: c.AlterTopicConfigs, {true, true}: c.ValidateAlterTopicConfigs,
		}[[2]bool{a.Op == "incremental_alter_configs", a.ValidateOnly}]
		shown, err = alter(ctx, configs, topics...)
	} else {
		ids, wrong := nodes(names[broker])
		if wrong != nil {
			return nil, wrong
		}
		alter := map[[2]bool]func(context.Context, []kadm.AlterConfig, ...int32) (kadm.AlterConfigsResponses, error){
			{false, false}: c.AlterBrokerConfigsState, {false, true}: c.ValidateAlterBrokerConfigsState,
			{true, false}: c.AlterBrokerConfigs, {true, true}: c.ValidateAlterBrokerConfigs,
		}[[2]bool{a.Op == "incremental_alter_configs", a.ValidateOnly}]
		shown, err = alter(ctx, configs, ids...)
	}
	results := map[string]client.Result{}
	for _, r := range shown {
		results[r.Name] = outcome(r.Err, r.ErrMessage)
	}
	return results, err
}

func nodes(names []string) ([]int32, error) {
	var ids []int32
	for _, name := range names {
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil {
			return nil, client.Unsupported("a broker name must be a node id")
		}
		ids = append(ids, int32(id))
	}
	return ids, nil
}
