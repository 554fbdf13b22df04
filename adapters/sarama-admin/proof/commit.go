package main

import (
	"fmt"
	"log"
	"time"

	"github.com/IBM/sarama"
)

// reporter takes the place of a test for the library's mock broker.
type reporter struct{ *log.Logger }

func (r reporter) Error(args ...any)                 { r.Print(args...) }
func (r reporter) Errorf(format string, args ...any) { r.Printf(format, args...) }
func (reporter) Helper()                             {}

// commits prints what an application hears if the coordinator rejects its commit. A group's session commits with the
// same OffsetManager. The first code shows that the proof sees an error if there is one.
func commits() {
	for _, code := range []sarama.KError{
		sarama.ErrGroupAuthorizationFailed, sarama.ErrOffsetsLoadInProgress,
		sarama.ErrConsumerCoordinatorNotAvailable, sarama.ErrNotCoordinatorForConsumer,
	} {
		commit(code)
	}
}

func commit(code sarama.KError) {
	t := reporter{log.Default()}
	broker := sarama.NewMockBrokerAddr(t, 1, "127.0.0.1:0")
	defer broker.Close()
	broker.SetHandlerByMap(map[string]sarama.MockResponse{
		"MetadataRequest":        sarama.NewMockMetadataResponse(t).SetBroker(broker.Addr(), 1).SetLeader("t", 0, 1),
		"FindCoordinatorRequest": sarama.NewMockFindCoordinatorResponse(t).SetCoordinator(sarama.CoordinatorGroup, "g", broker),
		"OffsetFetchRequest":     sarama.NewMockOffsetFetchResponse(t).SetOffset("g", "t", 0, 0, "", sarama.ErrNoError),
		"OffsetCommitRequest":    sarama.NewMockOffsetCommitResponse(t).SetError("g", "t", 0, code),
	})
	config := sarama.NewConfig()
	config.ApiVersionsRequest = false
	config.Consumer.Return.Errors, config.Consumer.Offsets.AutoCommit.Enable = true, false
	client := must(sarama.NewClient([]string{broker.Addr()}, config))
	defer client.Close()
	offsets := must(sarama.NewOffsetManagerFromClient("g", client))
	partition := must(offsets.ManagePartition("t", 0))
	partition.MarkOffset(5, "")
	offsets.Commit()
	heard := "no error"
	select {
	case <-partition.Errors():
		heard = "an error"
	case <-time.After(time.Second):
	}
	requests := 0
	for _, exchange := range broker.History() {
		if _, is := exchange.Request.(*sarama.OffsetCommitRequest); is {
			requests++
		}
	}
	fmt.Printf("code %d: %d request, %s; ", code, requests, heard)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
