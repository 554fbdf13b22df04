package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// definition is a message in Kafka's definition language. kmsg has definitions and names of its own.
type definition struct {
	Name, Type            string
	ApiKey                int16
	Fields, CommonStructs []field
	make                  func() message
}

// field is a field of a definition, and the index of kmsg's field for it, or -1.
type field struct {
	Name, Type                 string
	Versions, NullableVersions span
	Fields                     []field
	index                      int
}

// span is a half-open range of versions.
type span struct{ start, end int }

func (s span) has(version int) bool { return s.start <= version && version < s.end }

func (s *span) UnmarshalJSON(text []byte) error {
	switch n, _ := fmt.Sscanf(strings.Trim(string(text), `"`), "%d-%d", &s.start, &s.end); {
	case n == 2:
		s.end++
	case n == 1 && text[len(text)-2] == '+':
		s.end = math.MaxInt
	case n == 1:
		s.end = s.start + 1
	}
	return nil
}

// message is what requests and responses share.
type message interface {
	MaxVersion() int16
	SetVersion(int16)
	ReadFrom([]byte) error
	AppendTo([]byte) []byte
}

// load reads the definitions in a folder, and finds kmsg's messages and fields for them.
func load(folder string) (map[string]definition, error) {
	files, err := filepath.Glob(filepath.Join(folder, "*.json"))
	if err != nil || len(files) == 0 {
		return nil, fmt.Errorf("no definitions in %q", folder)
	}
	for name := range payloads {
		files = append(files, filepath.Join(folder, "payloads", name+".json"))
	}
	comments := regexp.MustCompile(`(?m)^\s*//.*$`)
	messages := map[string]definition{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		var d definition
		if err := json.Unmarshal(comments.ReplaceAll(text, nil), &d); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		switch d.Type {
		case "request":
			d.make = func() message { return kmsg.RequestForKey(d.ApiKey) }
		case "response":
			d.make = func() message { return kmsg.ResponseForKey(d.ApiKey) }
		case "data":
			d.make = payloads[d.Name]
		case "header":
			d.Fields = d.bind(reflect.TypeFor[header](), d.Fields, math.MaxInt)
			messages[d.Name] = d
			continue
		}
		if m := d.make(); m != nil {
			d.Fields = d.bind(reflect.TypeOf(m).Elem(), d.Fields, int(m.MaxVersion()))
			messages[d.Name] = d
		}
	}
	return messages, nil
}

// bind matches the fields of a definition to those of a kmsg type, first by name and then by type. Both are in wire
// order, so unmatched fields of one type are paired in order if both sides have equally many.
func (d definition) bind(t reflect.Type, fields []field, last int) []field {
	fields = slices.DeleteFunc(slices.Clone(fields), func(f field) bool { return f.Versions.start > last })
	free := slices.DeleteFunc(reflect.VisibleFields(t), func(g reflect.StructField) bool {
		return g.Name == "Version" || g.Name == "UnknownTags"
	})
	for i := range fields {
		fields[i].index = -1
		same := func(g reflect.StructField) bool {
			name := strings.ReplaceAll(g.Name, "Millis", "Ms")
			return strings.EqualFold(name, fields[i].Name) && fits(g.Type, fields[i].Type)
		}
		if at := slices.IndexFunc(free, same); at >= 0 {
			fields[i].index = free[at].Index[0]
			free = slices.Delete(free, at, at+1)
		}
	}
	for _, g := range free {
		// The unmatched fields of this type, on both sides.
		var ours []*field
		for i := range fields {
			if fields[i].index < 0 && fits(g.Type, fields[i].Type) {
				ours = append(ours, &fields[i])
			}
		}
		theirs := slices.DeleteFunc(slices.Clone(free), func(other reflect.StructField) bool {
			return len(ours) == 0 || !fits(other.Type, ours[0].Type)
		})
		if len(ours) == len(theirs) {
			for i, f := range ours {
				f.index = theirs[i].Index[0]
			}
		}
	}
	for i := range fields {
		f := &fields[i]
		if f.index < 0 {
			continue
		}
		inner := t.Field(f.index).Type
		for inner.Kind() == reflect.Slice || inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		if inner.Kind() != reflect.Struct {
			continue
		}
		if f.Fields == nil {
			named := func(common field) bool { return common.Name == strings.TrimPrefix(f.Type, "[]") }
			f.Fields = d.CommonStructs[slices.IndexFunc(d.CommonStructs, named)].Fields
		}
		f.Fields = d.bind(inner, f.Fields, last)
	}
	return fields
}

// fits says whether a Go type is kmsg's for a type of the definition language.
func fits(t reflect.Type, kind string) bool {
	switch {
	case kind == "bytes" || kind == "records":
		return t == reflect.TypeFor[[]byte]()
	case strings.HasPrefix(kind, "[]"):
		return t.Kind() == reflect.Slice && fits(t.Elem(), kind[2:])
	case t.Kind() == reflect.Pointer:
		return fits(t.Elem(), kind)
	case kind == "uuid":
		return t.Kind() == reflect.Array
	case t.Kind() == reflect.Struct:
		return kind[0] <= 'Z'
	}
	return t.Kind().String() == kind
}
