// Proof shows the faults of kafka-go without the suite. The argument names the fault.
package main

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"

	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/alterconfigs"
	"github.com/segmentio/kafka-go/protocol/describeconfigs"
	"github.com/segmentio/kafka-go/protocol/heartbeat"
)

func main() {
	switch os.Args[1] {
	case "empty":
		// One topic, "t", whose config "a" is set to an empty string.
		fmt.Printf("an empty value is written as %x\n", alter("a", "")[15:17])
	case "long":
		fmt.Printf("the length of a name of 40,000 bytes is written as %x\n", alter(strings.Repeat("a", 40000), "b")[12:14])
	case "element":
		request := &describeconfigs.Request{Resources: []describeconfigs.RequestResource{{ResourceName: "t", ConfigNames: []string{""}}}}
		fmt.Printf("an empty key is written as %x\n", write(request)[12:14])
	case "null":
		// One topic, "t", without an error message, and one config, "a", whose value is null.
		response := read("00000000" + "00000001" + "0000" + "ffff" + "02" + "000174" + "00000001" + "000161" + "ffff" + "000000")
		fmt.Printf("a null value is read as %q\n", response.Resources[0].ConfigEntries[0].ConfigValue)
	case "cut":
		// The response claims three topics and then ends.
		response := read("00000000" + "00000003")
		fmt.Printf("an answer without any of its 3 topics is read as %d topics\n", len(response.Resources))
	case "heartbeat":
		// Version 1: size, correlation id, no throttle time, and REBALANCE_IN_PROGRESS.
		frame := []byte{0, 0, 0, 10, 0, 0, 0, 7, 0, 0, 0, 0, 0, 27}
		_, response, err := protocol.ReadResponse(bytes.NewReader(frame), protocol.Heartbeat, 1)
		check(err)
		fmt.Println("the error 27 is read as", response.(*heartbeat.Response).ErrorCode)
	case "noise":
		readNoise()
	default:
		batchFaults[os.Args[1]]()
	}
}

// readNoise decodes random bytes as responses. The harmful input is not disclosed here.
func readNoise() {
	source := rand.New(rand.NewPCG(1, 0))
	for range 10000 {
		frame := []byte{0, 0, 0, 40}
		for len(frame) < 44 {
			frame = append(frame, byte(source.Uint32()))
		}
		protocol.ReadResponse(bytes.NewReader(frame), protocol.DescribeConfigs, 0)
	}
	fmt.Println("noise does no harm")
}

func alter(name, value string) []byte {
	config := alterconfigs.RequestConfig{Name: name, Value: value}
	return write(&alterconfigs.Request{Resources: []alterconfigs.RequestResources{{
		ResourceType: 2, ResourceName: "t", Configs: []alterconfigs.RequestConfig{config},
	}}})
}

// write returns the body of a request in version 0.
func write(request protocol.Message) []byte {
	var frame bytes.Buffer
	check(protocol.WriteRequest(&frame, 0, 7, "", request))
	return frame.Bytes()[14:]
}

// read reads the body of a response in version 0.
func read(body string) *describeconfigs.Response {
	raw, err := hex.DecodeString(body)
	check(err)
	frame := append([]byte{0, 0, 0, byte(4 + len(raw)), 0, 0, 0, 7}, raw...)
	_, response, err := protocol.ReadResponse(bytes.NewReader(frame), protocol.DescribeConfigs, 0)
	check(err)
	return response.(*describeconfigs.Response)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
