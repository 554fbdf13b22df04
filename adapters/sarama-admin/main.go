// Speaks the adapter protocol for Sarama.
package main

import (
	"errors"
	"maps"

	"conform.local/client"
	"github.com/IBM/sarama"
)

func main() {
	options := map[string]any{"validate_only": true, "shows": []string{}}
	client.Library[sarama.Client]{
		Peer: "sarama-admin", Module: "github.com/IBM/sarama",
		Operations: map[string]any{
			"describe_configs":          map[string]any{"keys": true, "synonyms": true, "documentation": true},
			"alter_configs":             options,
			"incremental_alter_configs": options,
			"create_topics":             options,
			"delete_topics":             map[string]any{"shows": []string{}},
			"list_topics": map[string]any{
				"plain": true, "scram-sha-256": true, "scram-sha-512": true, "tls": true, "shows": []string{},
			},
			"list_groups":      map[string]any{"shows": []string{"ProtocolType"}},
			"list_offsets":     map[string]any{"shows": []string{"Offset", "Timestamp", "LeaderEpoch"}},
			"describe_cluster": map[string]any{"shows": []string{}},
			"produce": map[string]any{
				"gzip": true, "snappy": true, "lz4": true, "zstd": true,
				"idempotent": true, "transactional": true, "headers": true, "timestamps": true,
			},
			"consume": map[string]any{"read_committed": true, "group": true, "shows": []string{"Timestamp", "Headers"}},
		},
		Connect: connect,
		Call: func(c sarama.Client, a client.Asked) ([]client.Result, error) {
			if a.Op == "list_topics" {
				return topics(c)
			}
			admin, err := sarama.NewClusterAdminFromClient(c)
			if err != nil {
				return nil, err
			} else if a.Op == "describe_configs" {
				return describe(admin, a)
			} else if a.Op == "list_groups" {
				return groups(admin)
			} else if a.Op == "list_offsets" {
				return offsets(admin, a)
			}
			return alter(admin, a), nil
		},
		Cluster:  cluster,
		Close:    func(c sarama.Client) { c.Close() },
		Producer: newProducer,
		Consume:  consume,
		Sessions: sessions.With("member_offsets", "cooperative_sticky"),
	}.Run()
}

func connect(a client.Asked) (sarama.Client, error) {
	config := configure(a)
	config.Admin.Timeout = a.Timeout()
	c, err := sarama.NewClient(a.Servers(), config)
	return c, client.Coded(err, outcome)
}

func configure(a client.Asked) *sarama.Config {
	config := access(a.SASL, a.TLS)
	config.Net.DialTimeout, config.Net.ReadTimeout, config.Net.WriteTimeout = a.Timeout(), a.Timeout(), a.Timeout()
	config.Metadata.Timeout = a.Timeout()
	return config
}

// topics returns only names, because ClusterAdmin's own listing also requests the configs of all topics.
func topics(c sarama.Client) ([]client.Result, error) {
	// This error affects one topic, and the others are still listed. NewClient ignores it too.
	if err := c.RefreshMetadata(); err != nil && !errors.Is(err, sarama.ErrLeaderNotAvailable) {
		return nil, client.Coded(err, outcome)
	}
	names, err := c.Topics()
	var shown []client.Result
	for _, name := range names {
		shown = append(shown, client.Result{"Name": name})
	}
	return shown, err
}

func cluster(c sarama.Client, _ client.Asked) (client.Cluster, error) {
	admin, err := sarama.NewClusterAdminFromClient(c)
	if err != nil {
		return client.Cluster{}, err
	}
	brokers, id, err := admin.DescribeCluster()
	if err != nil {
		return client.Cluster{}, err
	}
	controller := int(id)
	shown := client.Cluster{ControllerId: &controller}
	for _, broker := range brokers {
		shown.Brokers = append(shown.Brokers, client.Result{"NodeId": broker.ID()})
	}
	return shown, nil
}

func groups(admin sarama.ClusterAdmin) ([]client.Result, error) {
	var shown []client.Result
	came, err := admin.ListConsumerGroups()
	for group, protocol := range came {
		shown = append(shown, client.Result{"GroupId": group, "ProtocolType": protocol})
	}
	return shown, client.Coded(err, outcome)
}

func describe(admin sarama.ClusterAdmin, a client.Asked) ([]client.Result, error) {
	var resources []*sarama.ConfigResource
	for _, r := range a.Resources {
		kind := sarama.ConfigResourceType(r.ResourceType)
		resources = append(resources, &sarama.ConfigResource{Type: kind, Name: r.ResourceName, ConfigNames: r.ConfigurationKeys})
	}
	options := sarama.DescribeConfigsOptions{IncludeSynonyms: a.Synonyms, IncludeDocumentation: a.Documentation}
	came, err := admin.DescribeConfigs(resources, options)
	if err != nil {
		return nil, err
	}
	var results []client.Result
	for _, r := range a.Resources {
		result := client.Of(r)
		result["error"] = "the client returned no result for this resource"
		for _, c := range came {
			if int8(c.Type) == r.ResourceType && c.Name == r.ResourceName {
				delete(result, "error")
				result["ErrorCode"], result["ErrorMessage"] = int16(c.ErrorCode), c.ErrorMsg
				result["Configs"] = configs(c.Configs)
			}
		}
		results = append(results, result)
	}
	return results, nil
}

func configs(entries []sarama.ConfigEntry) []any {
	shown := []any{}
	for _, c := range entries {
		synonyms := []any{}
		for _, s := range c.Synonyms {
			synonyms = append(synonyms, map[string]any{"Name": s.ConfigName, "Value": s.ConfigValue, "Source": int8(s.Source)})
		}
		shown = append(shown, map[string]any{
			"Name": c.Name, "Value": c.Value, "ReadOnly": c.ReadOnly, "IsDefault": c.Default, "ConfigSource": int8(c.Source),
			"IsSensitive": c.Sensitive, "Synonyms": synonyms, "ConfigType": int8(c.Type), "Documentation": c.Documentation,
		})
	}
	return shown
}

func offsets(admin sarama.ClusterAdmin, a client.Asked) ([]client.Result, error) {
	asked := map[string]map[int32]int64{}
	for _, r := range a.Resources {
		if r.Timestamp < sarama.OffsetOldest {
			return nil, client.Unsupported("the client supports only latest, earliest and timestamps")
		} else if asked[r.Topic] == nil {
			asked[r.Topic] = map[int32]int64{}
		}
		asked[r.Topic][r.Partition] = r.Timestamp
	}
	shown, err := admin.ListOffsets(asked, nil)
	if err != nil {
		return nil, err
	}
	var results []client.Result
	for topic, partitions := range shown {
		for partition, found := range partitions {
			result := outcome(found.Err)
			result["Topic"], result["Partition"] = topic, partition
			result["Offset"], result["Timestamp"], result["LeaderEpoch"] = found.Offset, found.Timestamp, found.LeaderEpoch
			results = append(results, result)
		}
	}
	return client.InOrder(a, results), nil
}

// alter makes a call for each resource or topic: the library has no other way.
func alter(admin sarama.ClusterAdmin, a client.Asked) []client.Result {
	var results []client.Result
	for _, r := range a.Resources {
		kind := sarama.ConfigResourceType(r.ResourceType)
		var err error
		if a.Op == "create_topics" {
			topic := &sarama.TopicDetail{NumPartitions: r.NumPartitions, ReplicationFactor: r.ReplicationFactor}
			topic.ConfigEntries = map[string]*string{}
			for _, c := range r.Configs {
				topic.ConfigEntries[c.Name] = c.Value
			}
			err = admin.CreateTopic(r.Name, topic, a.ValidateOnly)
		} else if a.Op == "delete_topics" {
			err = admin.DeleteTopic(r.Name)
		} else if a.Op == "alter_configs" {
			entries := map[string]*string{}
			for _, c := range r.Configs {
				entries[c.Name] = c.Value
			}
			err = admin.AlterConfig(kind, r.ResourceName, entries, a.ValidateOnly)
		} else {
			entries := map[string]sarama.IncrementalAlterConfigsEntry{}
			for _, c := range r.Configs {
				operation := sarama.IncrementalAlterConfigsOperation(c.ConfigOperation)
				entries[c.Name] = sarama.IncrementalAlterConfigsEntry{Operation: operation, Value: c.Value}
			}
			err = admin.IncrementalAlterConfig(kind, r.ResourceName, entries, a.ValidateOnly)
		}
		result := client.Of(r)
		maps.Copy(result, outcome(err))
		results = append(results, result)
	}
	return results
}

func outcome(err error) client.Result {
	var refused *sarama.AlterConfigError
	if errors.As(err, &refused) {
		return client.Result{"ErrorCode": int16(refused.Err)}
	}
	return brokerOutcome(err)
}
