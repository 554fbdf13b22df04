package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// Runs a proof on a broker with ACLs, where the guest has one right.
func withRight(kind kmsg.ACLResourceType, name string, operation kmsg.ACLOperation, proof func(admin, guest *kgo.Client)) {
	cluster := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.EnableSASL(), kfake.EnableACLs(),
		kfake.Superuser("PLAIN", "admin", "p"), kfake.User("PLAIN", "guest", "p")))
	defer cluster.Close()
	logIn := func(user string) *kgo.Client {
		login := plain.Auth{User: user, Pass: "p"}.AsMechanism()
		return must(kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.SASL(login), kgo.MaxVersions(versionsWithTopicNames)))
	}
	admin, guest := logIn("admin"), logIn("guest")
	defer admin.Close()
	defer guest.Close()
	allowGuest(admin, kind, name, kmsg.ACLResourcePatternTypeLiteral, operation)
	proof(admin, guest)
}

// Reads and deletes an offset as a user who has all rights on the group and none on the topic.
func offsetsWithoutTopicRights() {
	withRight(kmsg.ACLResourceTypeGroup, "g", kmsg.ACLOperationAll, func(admin, guest *kgo.Client) {
		ctx := context.Background()
		checkCode(commit(admin, "", -1))
		fmt.Printf("OffsetCommit without rights on the topic: error %d\n", commit(guest, "", -1))
		named := kmsg.OffsetFetchRequest{Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
		found := must(named.RequestWith(ctx, guest)).Topics[0].Partitions[0]
		fmt.Printf("OffsetFetch without rights on the topic: error %d, offset %d\n", found.ErrorCode, found.Offset)
		all := kmsg.OffsetFetchRequest{Group: "g"}
		for _, topic := range must(all.RequestWith(ctx, guest)).Topics {
			fmt.Printf("OffsetFetch of all topics lists the hidden topic %s\n", topic.Topic)
		}
		deletion := kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{
			Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}},
		}}}
		code := must(deletion.RequestWith(ctx, guest)).Topics[0].Partitions[0].ErrorCode
		left := must(named.RequestWith(ctx, admin)).Topics[0].Partitions[0].Offset
		fmt.Printf("OffsetDelete without rights on the topic: error %d, the offset is now %d\n", code, left)
	})
}

// Alters the config of a group as a user who may only read that group.
func groupConfigWithoutRights() {
	withRight(kmsg.ACLResourceTypeGroup, "g", kmsg.ACLOperationRead, func(_, guest *kgo.Client) {
		request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
		}}}
		response := must(request.RequestWith(context.Background(), guest))
		fmt.Printf("IncrementalAlterConfigs of a group without the right to alter it: error %d\n", response.Resources[0].ErrorCode)
	})
}

// Writes into the transaction of another user, with a right only on the topic.
func transactionWithoutRights() {
	withRight(kmsg.ACLResourceTypeTopic, "t", kmsg.ACLOperationWrite, func(admin, guest *kgo.Client) {
		const transactional = 0x10
		ctx, id := context.Background(), "x"
		start := kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 60000, ProducerID: -1, ProducerEpoch: -1}
		producer := must(start.RequestWith(ctx, admin))
		add := kmsg.AddPartitionsToTxnRequest{
			TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}},
		}
		checkCode(must(add.RequestWith(ctx, admin)).Topics[0].Partitions[0].ErrorCode)
		batch := seal(kmsg.RecordBatch{
			Attributes: transactional, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Records: record,
		})
		write := kmsg.ProduceRequest{TransactionID: &id, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
			Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
		}}}
		written := must(write.RequestWith(ctx, guest)).Topics[0].Partitions[0]
		refused := must(start.RequestWith(ctx, guest.SeedBrokers()[0]))
		fmt.Printf("Without rights on the transactional id: InitProducerId error %d, Produce error %d\n", refused.ErrorCode, written.ErrorCode)
	})
}
