// Speaks the adapter protocol for segmentio/kafka-go.
package main

import (
	"context"

	"conform.local/client"
	"github.com/segmentio/kafka-go"
)

func main() {
	client.Library[*kafka.Client]{
		Peer: "kafka-go-client", Module: "github.com/segmentio/kafka-go",
		Operations: map[string]any{
			"describe_configs": map[string]any{"keys": true, "synonyms": true, "documentation": true, "shows": []string{
				"ErrorMessage", "Value", "ReadOnly", "ConfigSource", "IsSensitive", "Synonyms", "Source", "ConfigType", "Documentation",
			}},
			"alter_configs":             map[string]any{"validate_only": true},
			"incremental_alter_configs": map[string]any{"validate_only": true},
			"create_topics":             map[string]any{"validate_only": true, "shows": []string{"ErrorMessage"}},
			"delete_topics":             map[string]any{"shows": []string{}},
			"list_topics": map[string]any{
				"plain": true, "scram-sha-256": true, "scram-sha-512": true, "tls": true, "shows": []string{
					"ErrorCode", "IsInternal", "Partitions", "PartitionIndex", "LeaderId", "ReplicaNodes", "IsrNodes",
				},
			},
			"list_groups":      map[string]any{"shows": []string{"ProtocolType"}},
			"list_offsets":     map[string]any{"shows": []string{"Offset"}},
			"describe_cluster": map[string]any{"shows": []string{"Host", "Port"}},
			"produce": map[string]any{
				"gzip": true, "snappy": true, "lz4": true, "zstd": true, "headers": true, "timestamps": true,
			},
			"consume": map[string]any{"read_committed": true, "group": true, "shows": []string{"Timestamp", "Headers"}},
		},
		Connect: func(a client.Asked) (*kafka.Client, error) {
			login, err := mechanism(a.SASL)
			transport := &kafka.Transport{DialTimeout: a.Timeout(), TLS: a.TLS.Config, SASL: login}
			return &kafka.Client{Addr: kafka.TCP(a.Servers()...), Timeout: a.Timeout(), Transport: transport}, err
		},
		Call:    call,
		Cluster: cluster,
		Close: func(c *kafka.Client) {
			c.Transport.(*kafka.Transport).CloseIdleConnections()
		},
		Producer: newProducer,
		Consume:  consume,
		Sessions: sessions,
	}.Run()
}

func call(c *kafka.Client, a client.Asked) ([]client.Result, error) {
	ctx := context.Background()
	results, err := map[string]func(context.Context, *kafka.Client, client.Asked) ([]client.Result, error){
		"describe_configs": describe, "alter_configs": alter, "incremental_alter_configs": alterIncrementally,
		"create_topics": create, "delete_topics": remove, "list_topics": topics, "list_groups": groups, "list_offsets": offsets,
	}[a.Op](ctx, c, a)
	return results, client.Coded(err, outcome)
}

func describe(ctx context.Context, c *kafka.Client, a client.Asked) ([]client.Result, error) {
	request := kafka.DescribeConfigsRequest{IncludeSynonyms: a.Synonyms, IncludeDocumentation: a.Documentation}
	for _, r := range a.Resources {
		request.Resources = append(request.Resources, kafka.DescribeConfigRequestResource{
			ResourceType: kafka.ResourceType(r.ResourceType), ResourceName: r.ResourceName, ConfigNames: r.ConfigurationKeys,
		})
	}
	answer, err := c.DescribeConfigs(ctx, &request)
	if err != nil {
		return nil, err
	}
	var results []client.Result
	for _, r := range answer.Resources {
		result := outcome(r.Error)
		result["ResourceType"], result["ResourceName"] = r.ResourceType, r.ResourceName
		configs := []any{}
		for _, config := range r.ConfigEntries {
			synonyms := []any{}
			for _, s := range config.ConfigSynonyms {
				synonyms = append(synonyms, map[string]any{"Name": s.ConfigName, "Value": s.ConfigValue, "Source": s.ConfigSource})
			}
			configs = append(configs, map[string]any{
				// IsDefault is to be ignored after version 0, and no caller knows the version.
				"Name": config.ConfigName, "Value": config.ConfigValue, "ReadOnly": config.ReadOnly,
				"ConfigSource": config.ConfigSource, "IsSensitive": config.IsSensitive, "Synonyms": synonyms,
				"ConfigType": config.ConfigType, "Documentation": config.ConfigDocumentation,
			})
		}
		result["Configs"] = configs
		results = append(results, result)
	}
	return client.InOrder(a, results), nil
}

func alter(ctx context.Context, c *kafka.Client, a client.Asked) ([]client.Result, error) {
	request := kafka.AlterConfigsRequest{ValidateOnly: a.ValidateOnly}
	for _, r := range a.Resources {
		resource := kafka.AlterConfigRequestResource{ResourceType: kafka.ResourceType(r.ResourceType), ResourceName: r.ResourceName}
		for _, config := range r.Configs {
			if config.Value == nil {
				return nil, client.Unsupported("a value cannot be null")
			}
			resource.Configs = append(resource.Configs, kafka.AlterConfigRequestConfig{Name: config.Name, Value: *config.Value})
		}
		request.Resources = append(request.Resources, resource)
	}
	answer, err := c.AlterConfigs(ctx, &request)
	if err != nil {
		return nil, err
	}
	var results []client.Result
	for r, err := range answer.Errors {
		result := outcome(err)
		result["ResourceType"], result["ResourceName"] = r.Type, r.Name
		results = append(results, result)
	}
	return client.InOrder(a, results), nil
}

func alterIncrementally(ctx context.Context, c *kafka.Client, a client.Asked) ([]client.Result, error) {
	request := kafka.IncrementalAlterConfigsRequest{ValidateOnly: a.ValidateOnly}
	for _, r := range a.Resources {
		resource := kafka.IncrementalAlterConfigsRequestResource{
			ResourceType: kafka.ResourceType(r.ResourceType), ResourceName: r.ResourceName,
		}
		for _, config := range r.Configs {
			if config.Value == nil {
				return nil, client.Unsupported("a value cannot be null")
			}
			resource.Configs = append(resource.Configs, kafka.IncrementalAlterConfigsRequestConfig{
				Name: config.Name, Value: *config.Value, ConfigOperation: kafka.ConfigOperation(config.ConfigOperation),
			})
		}
		request.Resources = append(request.Resources, resource)
	}
	answer, err := c.IncrementalAlterConfigs(ctx, &request)
	if err != nil {
		return nil, err
	}
	var results []client.Result
	for _, r := range answer.Resources {
		result := outcome(r.Error)
		result["ResourceType"], result["ResourceName"] = int8(r.ResourceType), r.ResourceName
		results = append(results, result)
	}
	return client.InOrder(a, results), nil
}

func create(ctx context.Context, c *kafka.Client, a client.Asked) ([]client.Result, error) {
	request := kafka.CreateTopicsRequest{ValidateOnly: a.ValidateOnly}
	for _, r := range a.Resources {
		topic := kafka.TopicConfig{
			Topic: r.Name, NumPartitions: int(r.NumPartitions), ReplicationFactor: int(r.ReplicationFactor),
		}
		for _, config := range r.Configs {
			if config.Value == nil {
				return nil, client.Unsupported("a value cannot be null")
			}
			topic.ConfigEntries = append(topic.ConfigEntries, kafka.ConfigEntry{ConfigName: config.Name, ConfigValue: *config.Value})
		}
		request.Topics = append(request.Topics, topic)
	}
	answer, err := c.CreateTopics(ctx, &request)
	if err != nil {
		return nil, err
	}
	return byName(a, answer.Errors), nil
}

func remove(ctx context.Context, c *kafka.Client, a client.Asked) ([]client.Result, error) {
	var request kafka.DeleteTopicsRequest
	for _, r := range a.Resources {
		request.Topics = append(request.Topics, r.Name)
	}
	answer, err := c.DeleteTopics(ctx, &request)
	if err != nil {
		return nil, err
	}
	return byName(a, answer.Errors), nil
}

func byName(a client.Asked, errors map[string]error) []client.Result {
	var results []client.Result
	for name, err := range errors {
		result := outcome(err)
		result["Name"] = name
		results = append(results, result)
	}
	return client.InOrder(a, results)
}

func topics(ctx context.Context, c *kafka.Client, _ client.Asked) ([]client.Result, error) {
	answer, err := c.Metadata(ctx, &kafka.MetadataRequest{})
	if err != nil {
		return nil, err
	}
	ids := func(brokers []kafka.Broker) []int {
		ids := []int{}
		for _, broker := range brokers {
			ids = append(ids, broker.ID)
		}
		return ids
	}
	var results []client.Result
	for _, topic := range answer.Topics {
		partitions := []any{}
		for _, p := range topic.Partitions {
			partition := outcome(p.Error)
			partition["PartitionIndex"], partition["LeaderId"] = p.ID, p.Leader.ID
			partition["ReplicaNodes"], partition["IsrNodes"] = ids(p.Replicas), ids(p.Isr)
			partitions = append(partitions, partition)
		}
		result := outcome(topic.Error)
		result["Name"], result["IsInternal"], result["Partitions"] = topic.Name, topic.Internal, partitions
		results = append(results, result)
	}
	return results, nil
}

func cluster(c *kafka.Client, _ client.Asked) (client.Cluster, error) {
	answer, err := c.Metadata(context.Background(), &kafka.MetadataRequest{})
	if err != nil {
		return client.Cluster{}, err
	}
	shown := client.Cluster{ClusterId: &answer.ClusterID}
	for _, broker := range answer.Brokers {
		shown.Brokers = append(shown.Brokers, client.Result{"NodeId": broker.ID, "Host": broker.Host, "Port": broker.Port})
	}
	// Without a host there is no controller.
	if answer.Controller.Host != "" {
		shown.ControllerId = &answer.Controller.ID
	}
	return shown, nil
}

func groups(ctx context.Context, c *kafka.Client, _ client.Asked) ([]client.Result, error) {
	answer, err := c.ListGroups(ctx, &kafka.ListGroupsRequest{})
	if err != nil {
		return nil, err
	} else if answer.Error != nil {
		return nil, answer.Error
	}
	var results []client.Result
	for _, group := range answer.Groups {
		results = append(results, client.Result{"GroupId": group.GroupID, "ProtocolType": group.ProtocolType})
	}
	return results, nil
}

func offsets(ctx context.Context, c *kafka.Client, a client.Asked) ([]client.Result, error) {
	request := kafka.ListOffsetsRequest{Topics: map[string][]kafka.OffsetRequest{}}
	for _, r := range a.Resources {
		request.Topics[r.Topic] = append(request.Topics[r.Topic], kafka.OffsetRequest{Partition: int(r.Partition), Timestamp: r.Timestamp})
	}
	answer, err := c.ListOffsets(ctx, &request)
	if err != nil {
		return nil, err
	}
	var results []client.Result
	for _, r := range a.Resources {
		for _, found := range answer.Topics[r.Topic] {
			if found.Partition != int(r.Partition) {
				continue
			}
			result := outcome(found.Error)
			result["Topic"], result["Partition"] = r.Topic, r.Partition
			switch r.Timestamp {
			case kafka.FirstOffset:
				result["Offset"] = found.FirstOffset
			case kafka.LastOffset:
				result["Offset"] = found.LastOffset
			default:
				for offset := range found.Offsets {
					result["Offset"] = offset
				}
			}
			results = append(results, result)
		}
	}
	return client.InOrder(a, results), nil
}
