package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const backlog = 20

// Gives the topic "t" this many partitions, each with a backlog. Returns a fetch of all of them with room for one batch.
func narrowFetch(count int32) *kmsg.FetchRequest {
	grow := kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: count}}}
	checkCode(must(grow.RequestWith(context.Background(), client)).Topics[0].ErrorCode)
	producer := must(kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer producer.Close()
	topic := kmsg.FetchRequestTopic{Topic: "t"}
	for partition := range count {
		for range backlog {
			check(producer.ProduceSync(context.Background(), &kgo.Record{Topic: "t", Partition: partition}).FirstErr())
		}
		position := kmsg.NewFetchRequestTopicPartition()
		position.Partition, position.PartitionMaxBytes = partition, 1<<20
		topic.Partitions = append(topic.Partitions, position)
	}
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes, request.Topics = 1, []kmsg.FetchRequestTopic{topic}
	return request
}

// Counts the partitions in a response that reaches MaxBytes.
func omittedPartitions() {
	var response kmsg.FetchResponse
	ask(narrowFetch(3), 11, &response)
	fmt.Printf("A fetch with room for one batch has results for %d of 3 partitions\n", len(response.Topics[0].Partitions))
}

// Reads in a session as a consumer does: each request names only the partition whose offset has advanced.
func starvedPartition() {
	request := narrowFetch(2)
	positions := request.Topics[0].Partitions
	for epoch := range int32(backlog) {
		var response kmsg.FetchResponse
		request.SessionEpoch = epoch
		ask(request, 11, &response)
		checkCode(response.ErrorCode)
		request.SessionID, request.Topics[0].Partitions = response.SessionID, nil
		for _, result := range response.Topics[0].Partitions {
			if len(result.RecordBatches) > 0 {
				positions[result.Partition].FetchOffset++
				request.Topics[0].Partitions = append(request.Topics[0].Partitions, positions[result.Partition])
			}
		}
	}
	fmt.Printf("In a session, partition 0 got %d turns and partition 1 got %d\n", positions[0].FetchOffset, positions[1].FetchOffset)
}
