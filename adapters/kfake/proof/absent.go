package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Asks about a group that does not exist.
func absentGroup() {
	var offsets kmsg.OffsetFetchResponse
	ask(&kmsg.OffsetFetchRequest{Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}, 5, &offsets)
	var heartbeat kmsg.HeartbeatResponse
	ask(&kmsg.HeartbeatRequest{Group: "g", Generation: 1, MemberID: "m"}, 3, &heartbeat)
	fmt.Printf("A group that does not exist: OffsetFetch error %d, Heartbeat error %d\n", offsets.ErrorCode, heartbeat.ErrorCode)
}
