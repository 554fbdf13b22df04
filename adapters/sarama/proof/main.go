// Proof reproduces the faults of Sarama without the suite. The argument names the fault.
package main

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/IBM/sarama"
)

func main() {
	map[string]func(){"null": null, "records": records, "appended": appended, "late": late, "owned": owned}[os.Args[1]]()
}

// connect returns a broker that answers one request with this body.
func connect(body string) *sarama.Broker {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	go answer(listener, body)
	config := sarama.NewConfig()
	config.ApiVersionsRequest = false
	broker := sarama.NewBroker(listener.Addr().String())
	check(broker.Open(config))
	return broker
}

// records fetches a partition and receives null records.
func records() {
	// Version 0: one topic, "t"; partition 0 without an error, its high watermark, and null.
	broker := connect("00000001" + "000174" + "00000001" + "00000000" + "0000" + "0000000000000000" + "ffffffff")
	_, err := broker.Fetch(&sarama.FetchRequest{})
	fmt.Println("null records:", err)
}

// null describes a topic and receives a null config value.
func null() {
	// Version 0: throttle time; one topic without an error, "t"; one config "a", null, neither read-only nor default nor secret.
	broker := connect("00000000" + "00000001" + "0000" + "ffff" + "02" + "000174" + "00000001" + "000161" + "ffff" + "000000")
	response, err := broker.DescribeConfigs(&sarama.DescribeConfigsRequest{
		Resources: []*sarama.ConfigResource{{Type: sarama.TopicResource, Name: "t"}},
	})
	check(err)
	fmt.Printf("a null value is read as %q\n", response.Resources[0].Configs[0].Value)
}

// owned reads a subscription of version 3 without topics or user data, which ends inside the count of owned partitions.
func owned() {
	metadata, err := hex.DecodeString("0003" + "00000000" + "ffffffff" + "0000")
	check(err)
	members, err := (&sarama.JoinGroupResponse{Members: []sarama.GroupMember{{MemberId: "m", Metadata: metadata}}}).GetMembers()
	check(err)
	fmt.Println("a cut subscription is read with the generation", members["m"].GenerationID)
}

// answer answers one request, whatever it is.
func answer(listener net.Listener, digits string) {
	conn, err := listener.Accept()
	check(err)
	size := make([]byte, 4)
	_, err = io.ReadFull(conn, size)
	check(err)
	request := make([]byte, binary.BigEndian.Uint32(size))
	_, err = io.ReadFull(conn, request)
	check(err)
	body, err := hex.DecodeString(digits)
	check(err)
	frame := binary.BigEndian.AppendUint32(nil, uint32(4+len(body)))
	frame = append(frame, request[4:8]...)
	_, err = conn.Write(append(frame, body...))
	check(err)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
