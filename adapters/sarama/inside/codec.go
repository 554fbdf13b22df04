package sarama

// This file is built into a copy of the package, since all of its codec is private. Nothing in the package is changed.
//
// Sarama has its own field names and types, but every message reads and writes itself through the interfaces
// packetDecoder and packetEncoder. `feed` and `taken` implement them on tokens instead of bytes. A request reads its
// fields from `feed`, and Sarama's real encoder writes it. Sarama's real decoder reads a response, which then writes
// its fields to `taken`. The adapter first checks that the message round-trips.

import (
	"fmt"
	"reflect"
	"time"

	"conform.local/wire"
)

// Codec writes requests and reads responses as Sarama's client does.
type Codec struct{}

func body(request bool, key int16, version int) protocolBody {
	if request {
		return allocateBody(key, int16(version))
	}
	return allocateResponseBody(key, int16(version))
}

func (Codec) Versions(key int16) (first, last int, ok bool) {
	for version := range 64 {
		request, answer := body(true, key, version), body(false, key, version)
		if request == nil || answer == nil {
			return 0, 0, false
		} else if !request.isValidVersion() || !answer.isValidVersion() {
			continue
		} else if !ok {
			first, ok = version, true
		}
		last = version
	}
	return first, last, ok
}

func (Codec) Encode(key int16, version int, tokens []any) ([]byte, error) {
	request := body(true, key, version)
	fill(request, version, tokens)
	if seen := show(request); !reflect.DeepEqual(seen, tokens) {
		wire.Say("gap", "this request holds %v where the adapter gave it %v", seen, tokens)
	}
	type result struct {
		bytes []byte
		err   error
	}
	written := wire.Call(func() result {
		bytes, err := encode(request, nil)
		return result{bytes, err}
	})
	return written.bytes, written.err
}

func (Codec) Decode(key int16, version int, isTagged bool, bytes []byte) (tokens []any, left int, err error) {
	answer := body(false, key, version)
	err = wire.Call(func() error { return versionedDecode(bytes, answer, int16(version), nil) })
	if err != nil {
		return nil, 0, err
	}
	if again, _ := encode(answer, nil); len(again) < len(bytes) && (isTagged || hasMap(reflect.ValueOf(answer), 1)) {
		wire.Say("gap", "this adapter cannot tell whether a tagged field was skipped, or equal keys of a map were merged")
	}
	tokens = show(answer)
	again := body(false, key, version)
	fill(again, version, tokens)
	if !reflect.DeepEqual(again, answer) {
		wire.Say("gap", "this answer does not read the fields that it writes")
	}
	// The decoder rejects a response with trailing bytes.
	return tokens, 0, nil
}

func fill(message protocolBody, version int, tokens []any) {
	from := &feed{tokens: tokens}
	if err := message.decode(from, int16(version)); err != nil || len(from.tokens) > 0 {
		wire.Say("gap", "this message cannot be filled: %v, %d fields are left", err, len(from.tokens))
	}
	if hasMap(reflect.ValueOf(message), 2) {
		wire.Say("gap", "Sarama keeps this array in a map, which has no order")
	}
}

func show(message protocolBody) []any {
	to := &taken{}
	if err := message.encode(to); err != nil {
		wire.Say("gap", "this message cannot be shown: %v", err)
	}
	return to.tokens
}

// hasMap reports whether a value holds a map with at least `least` elements.
func hasMap(v reflect.Value, least int) bool {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return hasMap(v.Elem(), least)
	case reflect.Map:
		if v.Len() >= least {
			return true
		}
		for _, key := range v.MapKeys() {
			return hasMap(v.MapIndex(key), least)
		}
	case reflect.Slice:
		for i := range v.Len() {
			if hasMap(v.Index(i), least) {
				return true
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if hasMap(v.Field(i), least) {
				return true
			}
		}
	}
	return false
}

// feed supplies tokens to a message. Unimplemented methods panic, but no message with tokens calls them.
type feed struct {
	packetDecoder
	tokens []any
}

func get[T any](f *feed) (value T, err error) {
	if len(f.tokens) == 0 {
		return value, fmt.Errorf("more fields than the definition has")
	}
	token := f.tokens[0]
	f.tokens = f.tokens[1:]
	value, ok := token.(T)
	if !ok {
		return value, fmt.Errorf("%T where the definition has %v", value, token)
	}
	return value, nil
}

func list[T any](f *feed, element func() (T, error)) (all []T, err error) {
	count, err := f.getArrayLength()
	// As in Sarama's realDecoder, only []int32 is non-nil when empty.
	if _, is32 := any(all).([]int32); count > 0 || count == 0 && is32 {
		all = make([]T, count)
	}
	for i := 0; i < count && err == nil; i++ {
		all[i], err = element()
	}
	return all, err
}

func (f *feed) getInt8() (int8, error)       { n, err := get[int64](f); return int8(n), err }
func (f *feed) getInt16() (int16, error)     { n, err := get[int64](f); return int16(n), err }
func (f *feed) getInt32() (int32, error)     { n, err := get[int64](f); return int32(n), err }
func (f *feed) getInt64() (int64, error)     { return get[int64](f) }
func (f *feed) getFloat64() (float64, error) { return get[float64](f) }
func (f *feed) getBool() (bool, error)       { return get[bool](f) }
func (f *feed) getKError() (KError, error)   { n, err := f.getInt16(); return KError(n), err }
func (f *feed) getString() (string, error)   { return get[string](f) }
func (f *feed) getDurationMs() (time.Duration, error) {
	n, err := f.getInt32()
	return time.Duration(n) * time.Millisecond, err
}
func (f *feed) getArrayLength() (int, error)                  { n, err := get[wire.Count](f); return int(n), err }
func (f *feed) getInt32Array() ([]int32, error)               { return list(f, f.getInt32) }
func (f *feed) getNullableInt32Array() ([]int32, error)       { return list(f, f.getInt32) }
func (f *feed) getInt64Array() ([]int64, error)               { return list(f, f.getInt64) }
func (f *feed) getStringArray() ([]string, error)             { return list(f, f.getString) }
func (f *feed) getEmptyTaggedFieldArray() (int, error)        { return 0, nil }
func (f *feed) getTaggedFieldArray(taggedFieldDecoders) error { return nil }
func (f *feed) getUuid() (id Uuid, err error) {
	raw, err := get[[]byte](f)
	copy(id[:], raw)
	return id, err
}

// peekInt8 lets a message check whether an array's count is 0, which means null.
func (f *feed) peekInt8(int) (int8, error) {
	if f.tokens[0] == wire.Count(-1) {
		return 0, nil
	}
	return 1, nil
}
func (f *feed) getBytes() ([]byte, error) {
	if len(f.tokens) > 0 && f.tokens[0] == nil {
		f.tokens = f.tokens[1:]
		return nil, nil
	}
	return get[[]byte](f)
}
func (f *feed) getNullableString() (*string, error) {
	if len(f.tokens) > 0 && f.tokens[0] == nil {
		f.tokens = f.tokens[1:]
		return nil, nil
	}
	text, err := f.getString()
	return &text, err
}

// taken keeps the tokens that a message writes.
type taken struct {
	packetEncoder
	tokens []any
}

func put[T any](t *taken, count int, all []T, element func(T)) error {
	t.tokens = append(t.tokens, wire.Count(count))
	for _, one := range all {
		element(one)
	}
	return nil
}

func (t *taken) add(token any) error           { t.tokens = append(t.tokens, token); return nil }
func (t *taken) putInt8(n int8)                { t.add(int64(n)) }
func (t *taken) putInt16(n int16)              { t.add(int64(n)) }
func (t *taken) putInt32(n int32)              { t.add(int64(n)) }
func (t *taken) putInt64(n int64)              { t.add(n) }
func (t *taken) putFloat64(n float64)          { t.add(n) }
func (t *taken) putBool(b bool)                { t.add(b) }
func (t *taken) putKError(n KError)            { t.add(int64(n)) }
func (t *taken) putDurationMs(d time.Duration) { t.add(d.Milliseconds()) }
func (t *taken) putArrayLength(n int) error    { return t.add(wire.Count(n)) }
func (t *taken) putString(text string) error   { return t.add(text) }
func (t *taken) putUuid(id Uuid) error         { return t.add(id[:]) }
func (t *taken) putInt32Array(all []int32) error {
	return put(t, len(all), all, t.putInt32)
}
func (t *taken) putInt64Array(all []int64) error {
	return put(t, len(all), all, t.putInt64)
}
func (t *taken) putStringArray(all []string) error {
	return put(t, len(all), all, func(text string) { t.add(text) })
}
func (t *taken) putNullableInt32Array(all []int32) error {
	if all == nil {
		return t.add(wire.Count(-1))
	}
	return t.putInt32Array(all)
}
func (t *taken) putBytes(raw []byte) error {
	if raw == nil {
		return t.add(nil)
	}
	return t.add(raw)
}
func (t *taken) putNullableString(text *string) error {
	if text == nil {
		return t.add(nil)
	}
	return t.add(*text)
}
func (t *taken) putEmptyTaggedFieldArray() {}
func (t *taken) putUVarint(tags uint64) {
	if tags > 0 {
		wire.Say("gap", "this adapter does not support tagged fields")
	}
}
