// Shows without the suite that a kfake cluster ignores an assignment of replicas.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Assigns 30 partitions to the first of three nodes, and counts the nodes that lead them. The control has one node.
func main() {
	nodes := 3
	if os.Getenv("PROOF_CONTROL") != "" {
		nodes = 1
	}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(nodes))
	check(err)
	defer cluster.Close()
	admin, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	check(err)
	defer admin.Close()
	topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1}
	for index := range int32(30) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: index, Replicas: []int32{0}})
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = append(create.Topics, topic)
	created, err := create.RequestWith(context.Background(), admin)
	check(err)
	listed, err := kmsg.NewPtrMetadataRequest().RequestWith(context.Background(), admin)
	check(err)
	leaders := map[int32]bool{}
	for _, partition := range listed.Topics[0].Partitions {
		leaders[partition.Leader] = true
	}
	fmt.Printf("All partitions assigned to node 0: error %d, led by several nodes: %t\n", created.Topics[0].ErrorCode, len(leaders) > 1)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
