package main

import (
	"conform.local/client"
	"github.com/IBM/sarama"
)

// Older releases lack this strategy.
func init() { strategies["cooperative_sticky"] = sarama.NewBalanceStrategyCooperativeSticky }

// SendMemberOffsets is apart from sessions.go, which must also build with releases that lack this call.
func (s sender) SendMemberOffsets(member client.Receiver, positions []client.Position) error {
	r := member.(*receiver)
	if r.polledSession == nil {
		return client.Unsupported("the consumer is no member that has returned records")
	}
	metadata := sarama.NewConsumerGroupMetadataFromSession(r.polledSession, r.groupID, nil)
	return s.AddOffsetsToTxnWithGroupMetadata(offsetsByTopic(positions), metadata)
}
