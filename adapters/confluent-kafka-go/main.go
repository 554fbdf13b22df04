// Speaks the adapter protocol for confluent-kafka-go, which wraps librdkafka.
package main

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"conform.local/client"
	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
)

func main() {
	client.Library[*kafka.AdminClient]{
		Peer: "confluent-kafka-go", Module: "github.com/confluentinc/confluent-kafka-go/v2",
		Operations: map[string]any{
			"describe_configs": map[string]any{"synonyms": true, "shows": []string{
				"ErrorMessage", "Value", "ReadOnly", "IsDefault", "ConfigSource", "IsSensitive", "Synonyms", "Source",
			}},
			"alter_configs":             map[string]any{"validate_only": true},
			"incremental_alter_configs": map[string]any{"validate_only": true},
			"create_topics":             map[string]any{"validate_only": true, "shows": []string{"ErrorMessage"}},
			"delete_topics":             map[string]any{"shows": []string{"ErrorMessage"}},
			"list_topics": map[string]any{
				"plain": true, "scram-sha-256": true, "scram-sha-512": true, "tls": true,
				"shows": []string{"ErrorCode", "Partitions", "PartitionIndex", "LeaderId", "ReplicaNodes", "IsrNodes"},
			},
			"list_groups":      map[string]any{"shows": []string{}},
			"list_offsets":     map[string]any{"shows": []string{"Offset", "Timestamp"}},
			"describe_cluster": map[string]any{"shows": []string{"Host", "Port"}},
			"produce": map[string]any{
				"gzip": true, "snappy": true, "lz4": true, "zstd": true,
				"idempotent": true, "transactional": true, "headers": true, "timestamps": true,
			},
			"consume": map[string]any{"read_committed": true, "group": true, "shows": []string{"Timestamp", "Headers"}},
		},
		Connect: func(a client.Asked) (*kafka.AdminClient, error) {
			config := access(a)
			c, err := kafka.NewAdminClient(&config)
			// The client learns the leaders first. For the reason, see ../librdkafka/src/lists.rs.
			if err == nil && a.Op == "list_offsets" {
				for _, r := range a.Resources {
					_, _ = c.GetMetadata(&r.Topic, false, a.TimeoutMs)
				}
			}
			return c, err
		},
		Call:     call,
		Cluster:  cluster,
		Close:    (*kafka.AdminClient).Close,
		Producer: newProducer,
		Consume:  consume,
	}.Run()
}

// access returns the connection settings.
func access(a client.Asked) kafka.ConfigMap {
	config := kafka.ConfigMap{"bootstrap.servers": a.Bootstrap, "socket.timeout.ms": a.TimeoutMs, "log_level": 0}
	protocol := "plaintext"
	if a.TLS.CA != "" {
		protocol, config["ssl.ca.location"] = "ssl", a.TLS.CA
	}
	if a.SASL.Mechanism != "" {
		protocol = "sasl_" + protocol
		config["sasl.mechanism"], config["sasl.username"], config["sasl.password"] = a.SASL.Mechanism, a.SASL.User, a.SASL.Password
	}
	config["security.protocol"] = protocol
	return config
}

func call(c *kafka.AdminClient, a client.Asked) ([]client.Result, error) {
	results, err := map[string]func(*kafka.AdminClient, client.Asked) ([]client.Result, error){
		"describe_configs": describe, "alter_configs": alter, "incremental_alter_configs": alter,
		"create_topics": create, "delete_topics": remove, "list_topics": topics, "list_groups": groups, "list_offsets": offsets,
	}[a.Op](c, a)
	var known kafka.Error
	if errors.As(err, &known) {
		switch known.Code() {
		case kafka.ErrUnsupportedFeature, kafka.ErrInvalidArg, kafka.ErrConflict:
			return nil, client.Refused{Why: err}
		}
		if isOfBroker(known) {
			return nil, client.Code{Why: err, Code: int16(known.Code())}
		}
	}
	return results, err
}

// isOfBroker reports whether an error comes from the broker rather than from librdkafka.
func isOfBroker(err kafka.Error) bool { return err.Code() > -100 }

func outcome(err kafka.Error) client.Result {
	if err.Code() == kafka.ErrNoError {
		return client.Result{"ErrorCode": 0}
	} else if isOfBroker(err) {
		return client.Result{"ErrorCode": int(err.Code()), "ErrorMessage": err.Error()}
	}
	return client.Result{"error": err.Error()}
}

func resources(a client.Asked) ([]kafka.ConfigResource, error) {
	var resources []kafka.ConfigResource
	for _, r := range a.Resources {
		kind, ok := map[int8]kafka.ResourceType{2: kafka.ResourceTopic, 4: kafka.ResourceBroker, 32: kafka.ResourceGroup}[r.ResourceType]
		if !ok {
			return nil, client.Unsupported("no such resource type")
		}
		resource := kafka.ConfigResource{Type: kind, Name: r.ResourceName}
		for _, config := range r.Configs {
			if config.Value == nil {
				return nil, client.Unsupported("a value cannot be null")
			}
			resource.Config = append(resource.Config, kafka.ConfigEntry{
				Name: config.Name, Value: *config.Value, IncrementalOperation: kafka.AlterConfigOpType(config.ConfigOperation),
			})
		}
		resources = append(resources, resource)
	}
	return resources, nil
}

func ofResources(a client.Asked, came []kafka.ConfigResourceResult) []client.Result {
	var results []client.Result
	for _, r := range came {
		result := outcome(r.Error)
		kind := map[kafka.ResourceType]int8{kafka.ResourceTopic: 2, kafka.ResourceBroker: 4, kafka.ResourceGroup: 32}[r.Type]
		result["ResourceType"], result["ResourceName"] = kind, r.Name
		if a.Op == "describe_configs" {
			configs := []any{}
			for _, entry := range r.Config {
				configs = append(configs, config(entry))
			}
			result["Configs"] = configs
		}
		results = append(results, result)
	}
	return client.InOrder(a, results)
}

func config(entry kafka.ConfigEntryResult) any {
	// The library returns a map. An application finds the order of precedence by the source.
	bySource := func(a, b kafka.ConfigEntryResult) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(b.Name, a.Name))
	}
	synonyms := []any{}
	for _, s := range slices.SortedFunc(maps.Values(entry.Synonyms), bySource) {
		synonyms = append(synonyms, map[string]any{"Name": s.Name, "Value": s.Value, "Source": int(s.Source)})
	}
	return map[string]any{
		"Name": entry.Name, "Value": entry.Value, "ReadOnly": entry.IsReadOnly, "IsDefault": entry.IsDefault,
		"ConfigSource": int(entry.Source), "IsSensitive": entry.IsSensitive, "Synonyms": synonyms,
	}
}

func describe(c *kafka.AdminClient, a client.Asked) ([]client.Result, error) {
	asked, err := resources(a)
	if err != nil {
		return nil, err
	}
	came, err := c.DescribeConfigs(context.Background(), asked, kafka.SetAdminRequestTimeout(a.Timeout()))
	return ofResources(a, came), err
}

func alter(c *kafka.AdminClient, a client.Asked) ([]client.Result, error) {
	asked, err := resources(a)
	if err != nil {
		return nil, err
	}
	call := c.AlterConfigs
	if a.Op == "incremental_alter_configs" {
		call = c.IncrementalAlterConfigs
	}
	came, err := call(
		context.Background(), asked, kafka.SetAdminRequestTimeout(a.Timeout()), kafka.SetAdminValidateOnly(a.ValidateOnly),
	)
	return ofResources(a, came), err
}

func ofTopics(a client.Asked, came []kafka.TopicResult) []client.Result {
	var results []client.Result
	for _, topic := range came {
		result := outcome(topic.Error)
		result["Name"] = topic.Topic
		results = append(results, result)
	}
	return client.InOrder(a, results)
}

func create(c *kafka.AdminClient, a client.Asked) ([]client.Result, error) {
	var asked []kafka.TopicSpecification
	for _, r := range a.Resources {
		topic := kafka.TopicSpecification{
			Topic: r.Name, NumPartitions: int(r.NumPartitions), ReplicationFactor: int(r.ReplicationFactor),
			Config: map[string]string{},
		}
		for _, config := range r.Configs {
			if config.Value == nil {
				return nil, client.Unsupported("a value cannot be null")
			}
			topic.Config[config.Name] = *config.Value
		}
		asked = append(asked, topic)
	}
	came, err := c.CreateTopics(
		context.Background(), asked, kafka.SetAdminRequestTimeout(a.Timeout()), kafka.SetAdminValidateOnly(a.ValidateOnly),
	)
	return ofTopics(a, came), err
}

func remove(c *kafka.AdminClient, a client.Asked) ([]client.Result, error) {
	var names []string
	for _, r := range a.Resources {
		names = append(names, r.Name)
	}
	came, err := c.DeleteTopics(context.Background(), names, kafka.SetAdminRequestTimeout(a.Timeout()))
	return ofTopics(a, came), err
}

func topics(c *kafka.AdminClient, a client.Asked) ([]client.Result, error) {
	metadata, err := c.GetMetadata(nil, true, a.TimeoutMs)
	if err != nil {
		return nil, err
	}
	var results []client.Result
	for _, topic := range metadata.Topics {
		partitions := []any{}
		for _, p := range topic.Partitions {
			partitions = append(partitions, map[string]any{
				"PartitionIndex": p.ID, "ErrorCode": int(p.Error.Code()), "LeaderId": p.Leader, "ReplicaNodes": p.Replicas, "IsrNodes": p.Isrs,
			})
		}
		results = append(results, client.Result{
			"Name": topic.Topic, "ErrorCode": int(topic.Error.Code()), "Partitions": partitions,
		})
	}
	return results, nil
}

func cluster(c *kafka.AdminClient, a client.Asked) (client.Cluster, error) {
	came, err := c.DescribeCluster(context.Background(), kafka.SetAdminRequestTimeout(a.Timeout()))
	if err != nil {
		return client.Cluster{}, err
	}
	shown := client.Cluster{ClusterId: came.ClusterID}
	for _, node := range came.Nodes {
		shown.Brokers = append(shown.Brokers, client.Result{"NodeId": node.ID, "Host": node.Host, "Port": node.Port})
	}
	if came.Controller != nil {
		shown.ControllerId = &came.Controller.ID
	}
	return shown, nil
}

func groups(c *kafka.AdminClient, a client.Asked) ([]client.Result, error) {
	came, err := c.ListConsumerGroups(context.Background(), kafka.SetAdminRequestTimeout(a.Timeout()))
	if err != nil {
		return nil, err
	} else if len(came.Errors) > 0 {
		return nil, came.Errors[0]
	}
	var results []client.Result
	for _, group := range came.Valid {
		result := client.Result{"GroupId": group.GroupID}
		if group.State != kafka.ConsumerGroupStateUnknown {
			result["GroupState"] = group.State.String()
		}
		results = append(results, result)
	}
	return results, nil
}

func offsets(c *kafka.AdminClient, a client.Asked) ([]client.Result, error) {
	asked := map[kafka.TopicPartition]kafka.OffsetSpec{}
	for _, r := range a.Resources {
		if r.Timestamp < int64(kafka.MaxTimestampOffsetSpec) {
			return nil, client.Unsupported("no such offset")
		}
		asked[kafka.TopicPartition{Topic: &r.Topic, Partition: r.Partition}] = kafka.OffsetSpec(r.Timestamp)
	}
	came, err := c.ListOffsets(context.Background(), asked, kafka.SetAdminRequestTimeout(a.Timeout()))
	if err != nil {
		return nil, err
	}
	var results []client.Result
	for partition, found := range came.ResultInfos {
		result := outcome(found.Error)
		result["Topic"], result["Partition"] = *partition.Topic, partition.Partition
		result["Offset"], result["Timestamp"] = int64(found.Offset), found.Timestamp
		results = append(results, result)
	}
	return client.InOrder(a, results), nil
}
