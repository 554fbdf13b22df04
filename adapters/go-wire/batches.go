package wire

import (
	"encoding/hex"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Payloads is a Codec that also reads or writes what messages carry as bytes.
type Payloads interface {
	// Supports is its part of the handshake.
	Supports() map[string]map[string]string
	// Read returns the value of the bytes, and how many it left.
	Read(message string, version int, bytes []byte) (value any, left int, err error)
	// Write encodes the JSON of a value.
	Write(message string, version int, value []byte, unusual []string) ([]byte, error)
}

// Codecs are the names of the compressions, by their numbers.
var Codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

// Batches is the value of the message RecordBatch.
type Batches struct {
	Batches []Batch `json:",omitempty"`
}

// Batch omits the fields that a library does not show.
type Batch struct {
	Magic                *int8    `json:",omitempty"`
	Codec                string   `json:",omitempty"`
	TimestampType        string   `json:",omitempty"`
	IsTransactional      *bool    `json:",omitempty"`
	IsControl            *bool    `json:",omitempty"`
	BaseOffset           *Long    `json:",omitempty"`
	LastOffsetDelta      *int32   `json:",omitempty"`
	PartitionLeaderEpoch *int32   `json:",omitempty"`
	BaseTimestamp        *Long    `json:",omitempty"`
	MaxTimestamp         *Long    `json:",omitempty"`
	ProducerID           *Long    `json:"ProducerId,omitempty"`
	ProducerEpoch        *int16   `json:",omitempty"`
	BaseSequence         *int32   `json:",omitempty"`
	Records              []Record `json:",omitempty"`
}

// Record is a record of a Batch.
type Record struct {
	Offset, Timestamp Long
	Key, Value        Bytes
	Headers           []Header `json:",omitempty"`
}

// Header is a header of a Record.
type Header struct {
	Key   Text
	Value Bytes
}

// Long is an int64. JSON has it as a string, or as a number if that is exact.
type Long int64

func (n Long) MarshalJSON() ([]byte, error) { return json.Marshal(strconv.FormatInt(int64(n), 10)) }

func (n *Long) UnmarshalJSON(text []byte) error {
	return json.Unmarshal([]byte(strings.Trim(string(text), `"`)), (*int64)(n))
}

// Bytes are null if they are nil.
type Bytes []byte

func (b Bytes) MarshalJSON() ([]byte, error) {
	if b == nil {
		return []byte("null"), nil
	}
	return json.Marshal(map[string]string{"hex": hex.EncodeToString(b)})
}

func (b *Bytes) UnmarshalJSON(text []byte) error {
	var given *struct{ Hex string }
	err := json.Unmarshal(text, &given)
	if err == nil && given != nil {
		*b, err = hex.DecodeString(given.Hex)
	}
	return err
}

// Text is a string that may not be UTF-8.
type Text string

func (t Text) MarshalJSON() ([]byte, error) {
	if utf8.ValidString(string(t)) {
		return json.Marshal(string(t))
	}
	return Bytes(t).MarshalJSON()
}

// Shown points to a field that the library shows.
func Shown[T any](value T) *T { return &value }

// TimestampType names the timestamp type of a batch.
func TimestampType(isLogAppendTime bool) string {
	if isLogAppendTime {
		return "LogAppendTime"
	}
	return "CreateTime"
}

// Given parses the JSON of a value.
func Given[T any](value []byte) (given T) {
	if err := json.Unmarshal(value, &given); err != nil {
		Say("unsupported", "cannot convert to a Go value: %v", err)
	}
	return given
}

// Takes replies `unsupported` if a batch has an unusual field other than these.
func Takes(unusual []string, taken ...string) {
	for _, name := range unusual {
		if !slices.Contains(taken, name) {
			Say("unsupported", "the encoder cannot be given %s", name)
		}
	}
}

// payload answers a request about a payload that the codec declares.
func payload(a asked, codec Payloads) map[string]any {
	if codec.Supports()[a.Message][a.Op] == "" {
		Say("unsupported", "no %s of %s", a.Op, a.Message)
	}
	value, _ := json.Marshal(a.Value)
	bytes, err := hex.DecodeString(a.Bytes)
	if err != nil {
		panic(err)
	}
	return Call(func() map[string]any {
		if a.Op == "encode" {
			if bytes, err = codec.Write(a.Message, a.Version, value, a.Unusual); err == nil {
				return map[string]any{"bytes": hex.EncodeToString(bytes)}
			}
			return map[string]any{"error": err.Error()}
		}
		read, left, err := codec.Read(a.Message, a.Version, bytes)
		if err != nil {
			return map[string]any{"error": err.Error()}
		}
		return map[string]any{"value": read, "left": left}
	})
}
