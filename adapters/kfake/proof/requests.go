package main

import (
	"context"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Later versions of Produce and of the requests about offsets need topic ids.
var versionsWithTopicNames = kversion.V4_0_0()

// Commits offset 7 of the topic "t" for the group "g", and returns the error code.
func commit(sender *kgo.Client, member string, epoch int32) int16 {
	request := kmsg.OffsetCommitRequest{Group: "g", MemberID: member, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7, LeaderEpoch: -1}},
	}}}
	return must(request.RequestWith(context.Background(), sender)).Topics[0].Partitions[0].ErrorCode
}

func allowGuest(admin *kgo.Client, kind kmsg.ACLResourceType, name string, pattern kmsg.ACLResourcePatternType, operation kmsg.ACLOperation) {
	request := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kind, ResourceName: name, ResourcePatternType: pattern,
		Principal: "User:guest", Host: "*", Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}
	checkCode(must(request.RequestWith(context.Background(), admin)).Results[0].ErrorCode)
}

// Encodes a batch of one record, with its length and checksum.
func seal(batch kmsg.RecordBatch) []byte {
	batch.Length, batch.Magic, batch.NumRecords = int32(49+len(batch.Records)), 2, 1
	// The checksum covers everything after it.
	batch.CRC = int32(crc32.Checksum(batch.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	return batch.AppendTo(nil)
}

func checkCode(code int16) {
	check(kerr.ErrorForCode(code))
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
