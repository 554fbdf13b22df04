// Shows faults of Sarama without the suite. A broker sends fixed bytes, and the proof prints what an
// application sees.
//
// `proof FAULT`, where FAULT is `null`, `missing`, `tags`, `version`, `short`, `handshake` or `commit`.
package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
)

const metadata, apiVersions, describeConfigs, alterConfigs = 3, 18, 32, 33

// short records whether a response without a body was sent.
var short atomic.Bool

var isControl = os.Getenv("PROOF_CONTROL") != ""

func main() {
	fault := os.Args[1]
	if fault == "commit" {
		commits()
		return
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	port := uint32(listener.Addr().(*net.TCPAddr).Port)
	go func() {
		for {
			if client, err := listener.Accept(); err == nil {
				go answer(client, port, fault)
			}
		}
	}()
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Net.ReadTimeout = 2 * time.Second
	admin, err := sarama.NewClusterAdmin([]string{listener.Addr().String()}, config)
	if err != nil {
		fmt.Println(err)
		return
	}
	if fault == "null" || fault == "short" {
		for range 2 {
			results, err := admin.DescribeConfigs([]*sarama.ConfigResource{{Type: sarama.TopicResource, Name: "t"}}, sarama.DescribeConfigsOptions{})
			fmt.Println("describe:", err)
			for _, result := range results {
				fmt.Printf("%q\n", result.Configs[0].Value)
			}
		}
		return
	}
	value := "1"
	fmt.Println("alter:", admin.AlterConfig(sarama.TopicResource, "t", map[string]*string{"k": &value}, false))
}

// answer answers until the client hangs up.
func answer(client net.Conn, port uint32, fault string) {
	if isControl && fault != "handshake" {
		fault = ""
	}
	for asked := 0; ; asked++ {
		var size uint32
		if binary.Read(client, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(client, request); err != nil {
			return
		}
		var body string
		api, version := request[1], request[3]
		switch api {
		case apiVersions:
			if fault == "handshake" {
				fmt.Println("ApiVersions version", version, "in", size, "bytes")
			}
			if version > 5 {
				return
			}
			// The highest AlterConfigs is 1, 2 or 101; the others are Metadata 1, ApiVersions 0 to 5, DescribeConfigs 1.
			highest := map[string]string{"tags": "\x00\x02\x00\x02", "version": "\x00\x64\x00\x65"}[fault]
			if highest == "" {
				highest = "\x00\x00\x00\x01"
			}
			code := "\x00\x00"
			if fault == "handshake" && asked == 0 && !isControl {
				code = "\xff\xff"
			}
			body = code + "\x05\x00\x03\x00\x01\x00\x01\x00\x00\x12\x00\x00\x00\x05\x00\x00\x20\x00\x01\x00\x01\x00\x00\x21" + highest + "\x00\x00\x00\x00\x00\x00"
		case metadata:
			// This broker as node 1 and controller, no topics.
			node := "\x00\x00\x00\x01\x00\x00\x00\x01\x00\x09127.0.0.1"
			body = node + string(binary.BigEndian.AppendUint32(nil, port)) + "\xff\xff\x00\x00\x00\x01\x00\x00\x00\x00"
		case describeConfigs:
			if fault == "short" && short.CompareAndSwap(false, true) {
				break
			}
			// A config `k` whose value is null.
			body = "\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\xff\xff\x02\x00\x01t\x00\x00\x00\x01\x00\x01k\xff\xff\x00\x01\x00\x00\x00\x00\x00"
			if isControl {
				body = strings.Replace(body, "k\xff\xff", "k\x00\x01v", 1)
			}
		case alterConfigs:
			if fault == "version" {
				fmt.Println("AlterConfigs version", version, "was sent, but the broker supports 100 to 101")
			}
			// No result at all; or a success, and in the header a tagged field 2 that nobody knows.
			body = "\x00\x00\x00\x00\x00\x00\x00\x00"
			if isControl {
				// A result with error 29.
				body = "\x00\x00\x00\x00\x00\x00\x00\x01\x00\x1d\xff\xff\x02\x00\x01t"
			}
			if fault == "tags" {
				body = "\x01\x02\x02zz\x00\x00\x00\x00\x02\x00\x00\x00\x02\x02t\x00\x00"
			}
		}
		frame := binary.BigEndian.AppendUint32(nil, uint32(4+len(body)))
		client.Write(append(append(frame, request[4:8]...), body...))
	}
}
