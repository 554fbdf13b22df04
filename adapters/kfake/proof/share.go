package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member of the share group "g", with its session for the topic "t".
type shareMember struct {
	id    string
	topic [16]byte
	epoch int32
}

// Configures the group, writes one record, and joins.
func joinShareGroup(configs map[string]string) *shareMember {
	ctx := context.Background()
	checkCode(set(kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset", "earliest"))
	for name, value := range configs {
		checkCode(set(kmsg.ConfigResourceTypeGroupConfig, "g", name, value))
	}
	writeRecord()
	join := kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "AAAAAAAAAAAAAAAAAAAAAQ", SubscribedTopicNames: []string{"t"}}
	checkCode(must(join.RequestWith(ctx, client)).ErrorCode)
	return &shareMember{id: join.MemberID, topic: must(kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)).Topics[0].TopicID}
}

func writeRecord() {
	check(client.ProduceSync(context.Background(), &kgo.Record{Topic: "t"}).FirstErr())
}

func (member *shareMember) fetch() *kmsg.ShareFetchResponse {
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = new("g"), &member.id, member.epoch
	request.MaxWaitMillis, request.MinBytes, request.MaxRecords, request.BatchSize = 500, 1, 10, 10
	request.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: member.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
	member.epoch++
	response := must(request.RequestWith(context.Background(), client.Broker(0)))
	checkCode(response.ErrorCode)
	return response
}

// Returns the first range of records that the member acquires. Its DeliveryCount is 0 if there is none.
func (member *shareMember) acquire() (acquired kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) {
	for _, topic := range member.fetch().Topics {
		checkCode(topic.Partitions[0].ErrorCode)
		if ranges := topic.Partitions[0].AcquiredRecords; len(ranges) > 0 {
			acquired = ranges[0]
		}
	}
	return acquired
}

func (member *shareMember) releaseFirstRecord() {
	const release = 2
	request := kmsg.ShareAcknowledgeRequest{GroupID: new("g"), MemberID: &member.id, ShareSessionEpoch: member.epoch}
	request.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: member.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
		AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{release}}},
	}}}}
	member.epoch++
	checkCode(must(request.RequestWith(context.Background(), client.Broker(0))).Topics[0].Partitions[0].ErrorCode)
}

// Releases a record until the broker stops delivering it.
func deliveryLimit() {
	member := joinShareGroup(map[string]string{"share.delivery.count.limit": "2"})
	deliveries := 0
	for ; deliveries < 10 && member.acquire().DeliveryCount > 0; deliveries++ {
		member.releaseFirstRecord()
	}
	fmt.Printf("With share.delivery.count.limit=2, a record is delivered %d times\n", deliveries)
}

// Acquires a record, and waits until the broker delivers it again.
func lockDuration() {
	member := joinShareGroup(map[string]string{"share.record.lock.duration.ms": "15000"})
	start := time.Now()
	for time.Since(start) < time.Minute {
		if member.acquire().DeliveryCount > 1 {
			held := time.Since(start)
			fmt.Printf("A lock of 15 s lasts at least 30 s: %t (%.0f s)\n", held >= 30*time.Second, held.Seconds())
			return
		}
	}
	fmt.Println("The record was not delivered twice")
}

// Starts a group one day back, with a record from just before it joins and one from after.
func startByDuration() {
	member := joinShareGroup(map[string]string{"share.auto.offset.reset": "by_duration:P1D"})
	first := member.acquire()
	if first.DeliveryCount == 0 {
		writeRecord()
		first = member.acquire()
	}
	fmt.Printf("With by_duration:P1D and a new record at offset 0, the group starts at offset %d\n", first.FirstOffset)
}

// Deletes a released record, and fetches the record after it.
func deletedShareRecord() {
	member := joinShareGroup(nil)
	member.acquire()
	member.releaseFirstRecord()
	writeRecord()
	deletion := kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}},
	}}}
	checkCode(must(deletion.RequestWith(context.Background(), client)).Topics[0].Partitions[0].ErrorCode)
	result := member.fetch().Topics[0].Partitions[0]
	ranges := result.AcquiredRecords
	fmt.Printf("The log starts at 1. ShareFetch acquires offsets %d to %d, and Records is null: %t\n",
		ranges[0].FirstOffset, ranges[len(ranges)-1].LastOffset, result.Records == nil)
}
