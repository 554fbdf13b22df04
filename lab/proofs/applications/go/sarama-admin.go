// A plain application on Sarama. lab/proofs/prove.py describes its settings and its output.
package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/IBM/sarama"
)

type handler struct{}

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println("record", message.Partition, string(message.Value))
		session.MarkMessage(message, "")
		session.Commit()
	}
	return nil
}

func join(config *sarama.Config) {
	group, err := sarama.NewConsumerGroup(servers, name, config)
	if !succeeds("open", err) {
		return
	}
	go func() {
		// Commit has no result. Its errors come here, among those of the fetches.
		for err := range group.Errors() {
			succeeds("commit", err)
		}
	}()
	for {
		succeeds("poll", group.Consume(context.Background(), []string{name}, handler{}))
	}
}

func assign(consumer sarama.Consumer) {
	var partitions []sarama.PartitionConsumer
	for number := range int32(2) {
		partition, err := consumer.ConsumePartition(name, number, 0)
		if !succeeds("assign", err) {
			return
		}
		partitions = append(partitions, partition)
	}
	go read(partitions[1])
	read(partitions[0])
}

func read(partition sarama.PartitionConsumer) {
	go func() {
		for err := range partition.Errors() {
			succeeds("poll", err)
		}
	}()
	for message := range partition.Messages() {
		fmt.Println("record", message.Partition, string(message.Value))
	}
}

func main() {
	config := sarama.NewConfig()
	config.Version, config.Consumer.Return.Errors = sarama.MaxVersion, true
	config.Net.ReadTimeout = cmp.Or(millis("REQUEST_MS"), config.Net.ReadTimeout)
	config.Metadata.RefreshFrequency = cmp.Or(millis("METADATA_MS"), config.Metadata.RefreshFrequency)
	config.Consumer.Offsets.AutoCommit.Enable, config.Consumer.Offsets.Initial = false, sarama.OffsetOldest
	config.Consumer.Group.Session.Timeout, config.Consumer.Group.Rebalance.Timeout = 6*time.Second, 6*time.Second
	config.Consumer.Group.Heartbeat.Interval = 300 * time.Millisecond
	if work == "group" {
		join(config)
	} else if consumer, err := sarama.NewConsumer(servers, config); succeeds("open", err) {
		assign(consumer)
	}
}
