package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Moves a partition from one member to another. The first member then commits for it with its old epoch.
func commitAfterRelease() {
	const first, second = "AAAAAAAAAAAAAAAAAAAAAQ", "AAAAAAAAAAAAAAAAAAAAAg"
	consumer := must(kgo.NewClient(kgo.SeedBrokers(address), kgo.MaxVersions(versionsWithTopicNames)))
	defer consumer.Close()
	heartbeat := func(member string, epoch int32, topics []string) *kmsg.ConsumerGroupHeartbeatResponse {
		request := kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 45000,
			SubscribedTopicNames: topics, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		response := must(request.RequestWith(context.Background(), consumer))
		checkCode(response.ErrorCode)
		return response
	}
	old := heartbeat(first, 0, []string{"t"}).MemberEpoch
	// The member unsubscribes, and then confirms that it owns nothing.
	current := heartbeat(first, old, []string{}).MemberEpoch
	current = heartbeat(first, current, []string{}).MemberEpoch
	moved := heartbeat(second, 0, []string{"t"}).Assignment.Topics[0].Partitions
	fmt.Printf("Another member owns %v. The epoch is old: %t. OffsetCommit: error %d\n", moved, old < current, commit(consumer, first, old))
}
