package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// exact is the largest integer that every JSON parser preserves.
const exact = 1 << 53

// toJSON converts a kmsg field, or one of its elements, to the suite's JSON.
func toJSON(v reflect.Value, f *field, version int) any {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		return toJSON(v.Elem(), f, version)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		if n := v.Int(); n > exact || n < -exact {
			return strconv.FormatInt(n, 10)
		}
		return v.Int()
	case reflect.Float64:
		if n := v.Float(); math.IsNaN(n) || math.IsInf(n, 0) {
			return strings.Replace(strings.TrimPrefix(fmt.Sprint(n), "+"), "Inf", "Infinity", 1)
		}
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return map[string]string{"hex": hex.EncodeToString([]byte(v.String()))}
		}
	case reflect.Array:
		return fmt.Sprintf("%x-%x-%x-%x-%x", v.Slice(0, 4), v.Slice(4, 6), v.Slice(6, 8), v.Slice(8, 10), v.Slice(10, 16))
	case reflect.Slice:
		if v.IsNil() && f.NullableVersions.has(version) {
			return nil
		} else if v.Type().Elem().Kind() == reflect.Uint8 {
			return map[string]string{"hex": hex.EncodeToString(v.Bytes())}
		}
		all := make([]any, v.Len())
		for i := range all {
			all[i] = toJSON(v.Index(i), f, version)
		}
		return all
	case reflect.Struct:
		return structToJSON(v, f.Fields, version)
	}
	return v.Interface()
}

func structToJSON(v reflect.Value, fields []field, version int) any {
	object := map[string]any{}
	for i := range fields {
		if f := &fields[i]; f.Versions.has(version) {
			object[f.Name] = toJSON(f.of(v), f, version)
		}
	}
	if unknown, ok := tagsOf(v); ok && unknown.Len() > 0 {
		var tags []any
		unknown.Each(func(tag uint32, val []byte) {
			tags = append(tags, map[string]any{"tag": tag, "hex": hex.EncodeToString(val)})
		})
		object["_tags"] = tags
	}
	return object
}

// tagsOf is where a structure keeps unknown tagged fields, if a version of it can have some.
func tagsOf(v reflect.Value) (*kmsg.Tags, bool) {
	if field := v.FieldByName("UnknownTags"); field.IsValid() {
		return field.Addr().Interface().(*kmsg.Tags), true
	}
	return nil, false
}

// of is kmsg's field in a structure.
func (f *field) of(v reflect.Value) reflect.Value {
	if f.index < 0 {
		panic(gap(fmt.Sprintf("no unique field of kmsg's %s matches %s", v.Type().Name(), f.Name)))
	}
	return v.Field(f.index)
}

// fromJSON puts a value of the suite's form into kmsg's field, or into an element of it.
func fromJSON(v reflect.Value, f *field, value any) {
	fits := true
	switch v.Kind() {
	case reflect.Pointer:
		v.SetZero()
		if value != nil {
			v.Set(reflect.New(v.Type().Elem()))
			fromJSON(v.Elem(), f, value)
		}
	case reflect.Array:
		id, err := hex.DecodeString(strings.ReplaceAll(fmt.Sprint(value), "-", ""))
		fits = err == nil && reflect.Copy(v, reflect.ValueOf(id)) == v.Len()
	case reflect.Slice:
		// A nil slice is null if the field is nullable at some version. Otherwise it is empty.
		if value == nil {
			v.SetZero()
			fits = f.NullableVersions != span{}
		} else if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes(unhex(value.(map[string]any)["hex"]))
		} else {
			all := value.([]any)
			v.Set(reflect.MakeSlice(v.Type(), len(all), len(all)))
			for i, one := range all {
				fromJSON(v.Index(i), f, one)
			}
		}
	case reflect.Struct:
		if fits = value != nil; fits {
			structFromJSON(v, f.Fields, value.(map[string]any))
		}
	case reflect.String:
		if raw, ok := value.(map[string]any); ok {
			v.SetString(string(unhex(raw["hex"])))
		} else if fits = value != nil; fits {
			v.SetString(value.(string))
		}
	case reflect.Float64:
		n, err := strconv.ParseFloat(fmt.Sprint(value), 64)
		v.SetFloat(n)
		fits = err == nil
	case reflect.Bool:
		b, ok := value.(bool)
		v.SetBool(b)
		fits = ok
	case reflect.Uint16:
		n, err := strconv.ParseUint(fmt.Sprint(value), 10, 16)
		v.SetUint(n)
		fits = err == nil
	default:
		n, err := strconv.ParseInt(fmt.Sprint(value), 10, v.Type().Bits())
		v.SetInt(n)
		fits = err == nil
	}
	if !fits {
		text, _ := json.Marshal(value)
		panic(unsupported(fmt.Sprintf("%s is a %s in kmsg, which cannot be %s", f.Name, v.Type(), text)))
	}
}

func structFromJSON(v reflect.Value, fields []field, object map[string]any) {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
	for i := range fields {
		f := &fields[i]
		if value, ok := object[f.Name]; ok {
			fromJSON(f.of(v), f, value)
			delete(object, f.Name)
		}
	}
	if tags, ok := tagsOf(v); ok && object["_tags"] != nil {
		for _, one := range object["_tags"].([]any) {
			pair := one.(map[string]any)
			tag, _ := pair["tag"].(json.Number).Int64()
			tags.Set(uint32(tag), unhex(pair["hex"]))
		}
		delete(object, "_tags")
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		panic(unsupported(fmt.Sprintf("kmsg's %s has no %s", v.Type().Name(), name)))
	}
}

func unhex(text any) []byte {
	raw, err := hex.DecodeString(text.(string))
	if err != nil {
		panic(gap(err.Error()))
	}
	return raw
}
