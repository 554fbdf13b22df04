package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Joins a consumer group of the new protocol, and asks which partitions the member has.
func describedMember() {
	join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	join.Group, join.MemberID, join.RebalanceTimeoutMillis = "g", "AAAAAAAAAAAAAAAAAAAAAQ", 10000
	join.SubscribedTopicNames, join.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	_, err := join.RequestWith(context.Background(), client)
	check(err)
	time.Sleep(time.Second)
	describe := kmsg.NewPtrConsumerGroupDescribeRequest()
	describe.Groups = []string{"g"}
	described, err := describe.RequestWith(context.Background(), client)
	check(err)
	assigned := described.Groups[0].Members[0].Assignment.TopicPartitions[0]
	fmt.Printf("The member has the partitions %v of the topic %q\n", assigned.Partitions, assigned.Topic)
}
