// Command kafka-go-adapter speaks the adapter protocol for kafka-go. Its argument is the folder with Kafka's definitions.
//
// The library's messages are structs that list their fields in wire order, with the versions of each in a tag.
package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"regexp"
	"sort"
	"strings"

	"conform.local/wire"
	// The client, which registers its messages.
	_ "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
)

func main() { wire.Run("kafka-go", "github.com/segmentio/kafka-go", codec{}) }

type codec struct{}

func (codec) Versions(key int16) (first, last int, ok bool) {
	api := protocol.ApiKey(key)
	defer func() { ok = recover() == nil && ok }()
	return int(api.MinVersion()), int(api.MaxVersion()), request(key, int(api.MinVersion())) != nil
}

// request returns an empty request of this API, if the library has one. It decodes a frame of zeros, because the
// library's list of types is private.
func request(key int16, version int) protocol.Message {
	frame := make([]byte, 512)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	binary.BigEndian.PutUint16(frame[4:], uint16(key))
	binary.BigEndian.PutUint16(frame[6:], uint16(version))
	_, _, _, message, err := protocol.ReadRequest(bytes.NewReader(frame))
	if err != nil || message == nil {
		return nil
	}
	return reflect.New(reflect.TypeOf(message).Elem()).Interface().(protocol.Message)
}

func (codec) Encode(key int16, version int, tokens []any) ([]byte, error) {
	message := request(key, version)
	to := filler{version, tokens}
	to.fill(reflect.ValueOf(message).Elem(), false)
	if len(to.tokens) > 0 {
		wire.Say("gap", "kafka-go has fewer fields than the definition")
	}
	var frame bytes.Buffer
	err := wire.Call(func() error { return protocol.WriteRequest(&frame, int16(version), 0, "", message) })
	if err != nil {
		return nil, err
	}
	// The body follows the size, four header fields and, in flexible versions, the tag count.
	header := 14
	if isFlexible(reflect.TypeOf(message).Elem(), version) {
		header = 15
	}
	return frame.Bytes()[header:], nil
}

func (codec) Decode(key int16, version int, isTagged bool, body []byte) (tokens []any, left int, err error) {
	if isTagged {
		wire.Say("gap", "this adapter does not support tagged fields")
	}
	read := func(n int) (protocol.Message, error) {
		header := make([]byte, 8)
		if isFlexible(reflect.TypeOf(request(key, version)).Elem(), version) {
			header = make([]byte, 9)
		}
		frame := append(header, body[:n]...)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		type result struct {
			message protocol.Message
			err     error
		}
		said := wire.Call(func() result {
			_, message, err := protocol.ReadResponse(bytes.NewReader(frame), protocol.ApiKey(key), int16(version))
			return result{message, err}
		})
		return said.message, said.err
	}
	message, err := read(len(body))
	if err != nil {
		return nil, 0, err
	}
	// The library skips trailing bytes. The shortest prefix that it accepts shows how much it read.
	if len(body) > 0 {
		if _, err := read(len(body) - 1); err == nil {
			left = len(body) - sort.Search(len(body)-1, func(n int) bool { _, err := read(n); return err == nil })
		}
	}
	return show(reflect.ValueOf(message).Elem(), version), left, nil
}

var span = regexp.MustCompile(`min=v(\d+),max=v(\d+)`)

// tagged is the tag of a field at a version, if the version has the field.
func tagged(field reflect.StructField, version int) (string, bool) {
	for _, tag := range strings.Split(field.Tag.Get("kafka"), "|") {
		var first, last int
		if found := span.FindStringSubmatch(tag); found != nil {
			fmt.Sscan(found[1], &first)
			fmt.Sscan(found[2], &last)
			if first <= version && version <= last {
				return tag, field.Name != "_"
			}
		}
	}
	return "", false
}

// isFlexible reports whether a message has tagged fields at a version, using the library's own test.
func isFlexible(t reflect.Type, version int) bool {
	for i := range t.NumField() {
		for _, tag := range strings.Split(t.Field(i).Tag.Get("kafka"), "|") {
			var first int
			if found := span.FindStringSubmatch(tag); found != nil && strings.Contains(tag, ",tag") {
				fmt.Sscan(found[1], &first)
				if first <= version {
					return true
				}
			}
		}
	}
	return false
}

func show(v reflect.Value, version int) (tokens []any) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if tag, ok := tagged(v.Type().Field(i), version); ok && !strings.Contains(tag, ",tag=") {
				tokens = append(tokens, show(v.Field(i), version)...)
			}
		}
		return tokens
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			if v.IsNil() {
				return []any{nil}
			}
			return []any{v.Bytes()}
		}
		tokens = []any{wire.Count(v.Len())}
		if v.IsNil() {
			tokens = []any{wire.Count(-1)}
		}
		for i := range v.Len() {
			tokens = append(tokens, show(v.Index(i), version)...)
		}
		return tokens
	case reflect.String:
		return []any{v.String()}
	case reflect.Bool:
		return []any{v.Bool()}
	case reflect.Float64:
		return []any{v.Float()}
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return []any{v.Int()}
	}
	wire.Say("gap", "this adapter has no %s", v.Type())
	return nil
}

type filler struct {
	version int
	tokens  []any
}

func (f *filler) fill(v reflect.Value, nullable bool) {
	if v.Kind() == reflect.Struct {
		for i := range v.NumField() {
			if tag, ok := tagged(v.Type().Field(i), f.version); ok && !strings.Contains(tag, ",tag=") {
				f.fill(v.Field(i), strings.Contains(tag, "nullable"))
			}
		}
		return
	}
	if len(f.tokens) == 0 {
		wire.Say("gap", "kafka-go has more fields than the definition")
	}
	token := f.tokens[0]
	f.tokens = f.tokens[1:]
	if token == nil {
		// The library represents null as a nil slice or an empty string.
		if !nullable {
			wire.Say("gap", "kafka-go has no null for a %s", v.Type())
		}
		return
	}
	if count, ok := token.(wire.Count); ok && v.Kind() == reflect.Slice {
		if count >= 0 {
			v.Set(reflect.MakeSlice(v.Type(), int(count), int(count)))
		}
		for i := range v.Len() {
			f.fill(v.Index(i), false)
		}
		return
	}
	given := reflect.ValueOf(token)
	if !given.CanConvert(v.Type()) || (given.Kind() == reflect.String) != (v.Kind() == reflect.String) {
		wire.Say("gap", "kafka-go has a %s, expected %v", v.Type(), token)
	}
	v.Set(given.Convert(v.Type()))
}
