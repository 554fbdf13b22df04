// Shows faults of kfake without the suite: franz-go's own client asks a kfake broker in this process.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"os"
	"runtime"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

var (
	client  *kgo.Client
	address string
)

func main() {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	check(err)
	defer cluster.Close()
	address = cluster.ListenAddrs()[0]
	client, err = kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	check(err)
	defer client.Close()

	const password = "listener.name.x.ssl.keystore.password"
	switch os.Args[1] {
	case "synonyms":
		set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "60000")
		config := describe(kmsg.ConfigResourceTypeTopic, "t", "retention.ms")
		first := config.ConfigSynonyms[0]
		fmt.Printf("retention.ms is %s from %s, its first synonym is %s from %s\n", *config.Value, config.Source, *first.Value, first.Source)
	case "wrong-password":
		secured, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "u", "right"))
		check(err)
		defer secured.Close()
		logIn := func(password string) error {
			login := plain.Auth{User: "u", Pass: password}.AsMechanism()
			client, err := kgo.NewClient(kgo.SeedBrokers(secured.ListenAddrs()...), kgo.SASL(login))
			check(err)
			defer client.Close()
			return client.Ping(context.Background())
		}
		check(logIn("right"))
		fmt.Printf("A login with a wrong password ends with EOF: %t\n", errors.Is(logIn("wrong"), io.EOF))
	case "session":
		secured, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "u", "p"),
			kfake.BrokerConfigs(map[string]string{"connections.max.reauth.ms": "3000"}))
		check(err)
		defer secured.Close()
		// kgo would log in again, so this proof uses its own connection.
		connection, err := net.Dial("tcp", secured.ListenAddrs()[0])
		check(err)
		send := func(request kmsg.Request) []byte {
			return exchangeOn(connection, kmsg.NewRequestFormatter().AppendRequest(nil, request, 7))
		}
		send(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		login := kmsg.SASLAuthenticateResponse{Version: 1}
		check(login.ReadFrom(send(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00u\x00p")})))
		time.Sleep(4 * time.Second)
		fmt.Printf("A session of %d ms is still served after 4 s: %t\n", login.SessionLifetimeMillis, send(&kmsg.MetadataRequest{Version: 1}) != nil)
	case "group-acl":
		secured, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.EnableACLs(), kfake.User("PLAIN", "u", "p"))
		check(err)
		defer secured.Close()
		guest, err := kgo.NewClient(kgo.SeedBrokers(secured.ListenAddrs()...), kgo.SASL(plain.Auth{User: "u", Pass: "p"}.AsMechanism()))
		check(err)
		defer guest.Close()
		code := func(kind kmsg.ConfigResourceType) int16 {
			request := kmsg.NewPtrDescribeConfigsRequest()
			request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: "x"}}
			answer, err := request.RequestWith(context.Background(), guest)
			check(err)
			return answer.Resources[0].ErrorCode
		}
		fmt.Printf("DescribeConfigs without rights: error %d for a topic, %d for a group\n",
			code(kmsg.ConfigResourceTypeTopic), code(kmsg.ConfigResourceTypeGroupConfig))
	case "bad-value":
		fmt.Printf("retention.ms=abc: error %d\n", set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "abc"))
	case "create-bad-value":
		fmt.Printf("CreateTopics with retention.ms=abc: error %d\n", create("u", "retention.ms", "abc").ErrorCode)
	case "create-source":
		configs := create("u", "retention.ms", "60000").Configs
		fmt.Printf("CreateTopics with retention.ms: its source is %d\n", configs[0].Source)
	case "sensitive":
		config := describe(kmsg.ConfigResourceTypeBroker, "0", "super.users")
		fmt.Printf("super.users: sensitive %t, value null %t\n", config.IsSensitive, config.Value == nil)
	case "password":
		set(kmsg.ConfigResourceTypeBroker, "0", password, "secret")
		config := describe(kmsg.ConfigResourceTypeBroker, "0", password)
		fmt.Printf("%s: sensitive %t, value %q\n", password, config.IsSensitive, *config.Value)
	case "assignment":
		assignment()
	case "no-max-timestamp":
		noMaxTimestamp()
	case "same-count":
		request := kmsg.NewPtrCreatePartitionsRequest()
		request.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 1}}
		answer, err := request.RequestWith(context.Background(), client)
		check(err)
		fmt.Printf("CreatePartitions of a topic with 1 partition, Count 1: error %d\n", answer.Topics[0].ErrorCode)
	case "empty-list":
		answer := kmsg.NewPtrMetadataResponse()
		ask(kmsg.NewPtrMetadataRequest(), 0, answer)
		fmt.Printf("Metadata version 0 with an empty list: %d topics of 1\n", len(answer.Topics))
	case "null-replicas":
		request := kmsg.NewPtrDescribeTopicPartitionsRequest()
		request.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "t"}}
		answer, err := request.RequestWith(context.Background(), client)
		check(err)
		// kmsg decodes an empty list as an empty slice, and only null as nil.
		partition := answer.Topics[0].Partitions[0]
		fmt.Printf("EligibleLeaderReplicas is null: %t, LastKnownElr is null: %t\n",
			partition.EligibleLeaderReplicas == nil, partition.LastKnownELR == nil)
	case "aborted-in-full-fetch":
		abortedInFullFetch()
	case "described-member":
		describedMember()
	case "absent-group":
		absentGroup()
	case "offset-rights":
		offsetsWithoutTopicRights()
	case "group-config-rights":
		groupConfigWithoutRights()
	case "transaction-rights":
		transactionWithoutRights()
	case "matching-acls":
		matchingACLs()
	case "commit-after-release":
		commitAfterRelease()
	case "omitted-partitions":
		omittedPartitions()
	case "starved-partition":
		starvedPartition()
	case "delivery-limit":
		deliveryLimit()
	case "lock-duration":
		lockDuration()
	case "start-by-duration":
		startByDuration()
	case "deleted-share-record":
		deletedShareRecord()
	case "null-records":
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(context.Background(), client)
		check(err)
		group, member := "g", "AAAAAAAAAAAAAAAAAAAAAQ"
		request := kmsg.NewPtrShareFetchRequest()
		request.GroupID, request.MemberID = &group, &member
		request.MaxWaitMillis, request.MinBytes, request.MaxRecords, request.BatchSize = 100, 1, 10, 10
		request.Topics = []kmsg.ShareFetchRequestTopic{{
			TopicID: metadata.Topics[0].TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: 7}},
		}}
		answer, err := request.RequestWith(context.Background(), client.Broker(int(metadata.Brokers[0].NodeID)))
		check(err)
		partition := answer.Topics[0].Partitions[0]
		fmt.Printf("ShareFetch of partition 7 of 1: error %d, Records is null: %t\n", partition.ErrorCode, partition.Records == nil)
	case "batched-transactions":
		request := kmsg.NewPtrAddPartitionsToTxnRequest()
		request.Version = 4
		request.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: "x", Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{0}}},
		}}
		answer := kmsg.AddPartitionsToTxnResponse{Version: 4}
		// The body follows the empty tagged fields of the header.
		check(answer.ReadFrom(exchange(kmsg.NewRequestFormatter().AppendRequest(nil, request, 0))[1:]))
		fmt.Printf("AddPartitionsToTxn version 4 of 1 transaction: error %d, %d results\n", answer.ErrorCode, len(answer.Transactions))
	case "old-zstd":
		compressor, err := kgo.DefaultCompressor(kgo.ZstdCompression())
		check(err)
		records, codec := compressor.Compress(new(bytes.Buffer), record)
		answer := produce("t", 6, int16(codec), records)
		fmt.Printf("Produce version 6 with codec %d: error %d\n", codec, answer.ErrorCode)
	case "append-time":
		set(kmsg.ConfigResourceTypeTopic, "t", "message.timestamp.type", "LogAppendTime")
		answer := produce("t", 8, 0, record)
		fmt.Printf("Produce to a topic with LogAppendTime: error %d, LogAppendTime %d\n", answer.ErrorCode, answer.LogAppendTime)
	case "fenced":
		first := initProducer(-1, -1)
		initProducer(-1, -1)
		again := initProducer(first.ProducerID, first.ProducerEpoch)
		fmt.Printf("InitProducerID by a producer that was replaced: error %d\n", again.ErrorCode)
	case "quota":
		name := "kgo" // the client id of this client
		request := kmsg.NewPtrAlterClientQuotasRequest()
		request.Entries = []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &name}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1}},
		}}
		altered, err := request.RequestWith(context.Background(), client)
		check(err)
		soon, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		for range 2 {
			err = client.ProduceSync(soon, &kgo.Record{Topic: "t", Value: make([]byte, 100_000)}).FirstErr()
		}
		fmt.Printf("producer_byte_rate=1: error %d, two large records within 10 s: %t\n", altered.Entries[0].ErrorCode, err == nil)
	case "claims":
		// Open connections in sequence, and send four random bytes as the frame size on each.
		noise := rand.New(rand.NewSource(1))
		for range 8 {
			connection, err := net.Dial("tcp", address)
			check(err)
			check(binary.Write(connection, binary.BigEndian, noise.Uint32()))
			time.Sleep(100 * time.Millisecond)
			connection.Close()
		}
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		fmt.Printf("After 32 bytes in all, more than 1 GiB is reserved: %t\n", memory.Sys > 1<<30)
	case "noise":
		noise := rand.New(rand.NewSource(1))
		for range 1000 {
			frame := make([]byte, 4+noise.Intn(64))
			noise.Read(frame)
			binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
			exchange(frame)
		}
		fmt.Println("kfake lives")
	}
}

// Initialises a transactional producer, or reinitialises the one with this id and epoch.
func initProducer(id int64, epoch int16) *kmsg.InitProducerIDResponse {
	name := "x"
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &name, 60000
	request.ProducerID, request.ProducerEpoch = id, epoch
	answer, err := request.RequestWith(context.Background(), client)
	check(err)
	return answer
}

// A record "v" without key, headers or anything else: its length, attributes, timestamp, offset, key, value and headers.
var record = []byte{14, 0, 0, 0, 1, 2, 'v', 0}

// Writes a batch of one record to partition 0, and returns the partition's response.
func produce(topic string, version, attributes int16, records []byte) kmsg.ProduceResponseTopicPartition {
	batch := seal(kmsg.RecordBatch{Attributes: attributes, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, Records: records})
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}
	answer := kmsg.NewPtrProduceResponse()
	ask(request, version, answer)
	return answer.Topics[0].Partitions[0]
}

// Asks at a version that is not flexible.
func ask(request kmsg.Request, version int16, answer kmsg.Response) {
	request.SetVersion(version)
	answer.SetVersion(version)
	check(answer.ReadFrom(exchange(kmsg.NewRequestFormatter().AppendRequest(nil, request, 0))))
}

// Sends a frame on a new connection. Returns the response after its correlation id, or nothing if the connection
// closes.
func exchange(frame []byte) []byte {
	connection, err := net.Dial("tcp", address)
	check(err)
	defer connection.Close()
	return exchangeOn(connection, frame)
}

func exchangeOn(connection net.Conn, frame []byte) []byte {
	_, err := connection.Write(frame)
	check(err)
	head := make([]byte, 8)
	if _, err := io.ReadFull(connection, head); err != nil {
		return nil
	}
	body := make([]byte, binary.BigEndian.Uint32(head)-4)
	_, err = io.ReadFull(connection, body)
	check(err)
	return body
}

// Sets one config and returns the error code of the response.
func set(kind kmsg.ConfigResourceType, resource, name, value string) int16 {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	answer, err := request.RequestWith(context.Background(), client)
	check(err)
	return answer.Resources[0].ErrorCode
}

// Asks whether a topic with one config could be created, and returns the error code of the response.
func create(topic, name, value string) kmsg.CreateTopicsResponseTopic {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.ValidateOnly = true
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: 1, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: name, Value: &value}},
	}}
	answer, err := request.RequestWith(context.Background(), client)
	check(err)
	return answer.Topics[0]
}

func describe(kind kmsg.ConfigResourceType, resource, name string) kmsg.DescribeConfigsResponseResourceConfig {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.IncludeSynonyms = true
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, ConfigNames: []string{name},
	}}
	answer, err := request.RequestWith(context.Background(), client)
	check(err)
	return answer.Resources[0].Configs[0]
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
