package main

import "github.com/twmb/franz-go/pkg/kmsg"

// The consumer protocol. kmsg reads and writes the two bytes of the version, which the suite's bytes lack.
type (
	subscription kmsg.ConsumerMemberMetadata
	assignment   kmsg.ConsumerMemberAssignment
)

var payloads = map[string]func() message{
	"ConsumerProtocolSubscription": func() message { return (*subscription)(new(kmsg.NewConsumerMemberMetadata())) },
	"ConsumerProtocolAssignment":   func() message { return (*assignment)(new(kmsg.NewConsumerMemberAssignment())) },
}

func (s *subscription) MaxVersion() int16        { return 3 }
func (s *subscription) SetVersion(version int16) { s.Version = version }
func (s *subscription) AppendTo(dst []byte) []byte {
	return append(dst, (*kmsg.ConsumerMemberMetadata)(s).AppendTo(nil)[2:]...)
}

func (s *subscription) ReadFrom(src []byte) error {
	return (*kmsg.ConsumerMemberMetadata)(s).ReadFrom(append([]byte{0, byte(s.Version)}, src...))
}

func (a *assignment) MaxVersion() int16        { return 3 }
func (a *assignment) SetVersion(version int16) { a.Version = version }
func (a *assignment) AppendTo(dst []byte) []byte {
	return append(dst, (*kmsg.ConsumerMemberAssignment)(a).AppendTo(nil)[2:]...)
}

func (a *assignment) ReadFrom(src []byte) error {
	return (*kmsg.ConsumerMemberAssignment)(a).ReadFrom(append([]byte{0, byte(a.Version)}, src...))
}
