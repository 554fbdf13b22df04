package wire

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Count is the token that an array begins with: -1 is null. Every other token is an int64, float64, bool, string,
// []byte, or nil for a null string or null bytes. A uuid has the token []byte.
type Count int

// exact is the largest integer that every JSON parser preserves.
const exact = 1 << 53

// tokens converts a JSON struct to tokens.
func (d *Definition) tokens(fields []Field, version int, value map[string]any) (all []any) {
	if tags, _ := value["_tags"].([]any); len(tags) > 0 {
		Say("unsupported", "the library does not accept unknown tagged fields")
	}
	for i := range fields {
		f := &fields[i]
		switch given := value[f.Name]; {
		case !f.Versions.has(version):
			if given != nil {
				Say("gap", "this adapter cannot set %s, which version %d lacks", f.Name, version)
			}
		case !f.TaggedVersions.has(version):
			all = append(all, d.token(f, f.Type, version, given)...)
		case !f.isDefault(given):
			Say("gap", "this adapter does not support tagged fields")
		}
	}
	return all
}

func (d *Definition) token(f *Field, kind string, version int, given any) (all []any) {
	inner := d.inner(f)
	if given == nil && kind != "string" && !f.NullableVersions.has(version) {
		Say("unsupported", "%s cannot be null: in Go a nil slice is an empty one", f.Name)
	}
	if strings.HasPrefix(kind, "[]") {
		elements, ok := given.([]any)
		if !ok {
			return []any{Count(-1)}
		}
		all = append(all, Count(len(elements)))
		for _, element := range elements {
			all = append(all, d.token(f, kind[2:], version, element)...)
		}
		return all
	}
	switch given := given.(type) {
	case nil:
		return []any{nil}
	case bool:
		return []any{given}
	case map[string]any:
		if inner == nil {
			raw, _ := hex.DecodeString(given["hex"].(string))
			if kind == "string" {
				return []any{string(raw)}
			}
			return []any{raw}
		} else if f.NullableVersions.has(version) && f.Type == kind {
			Say("gap", "this adapter does not support nullable structs")
		}
		return d.tokens(inner, version, given)
	}
	text := fmt.Sprint(given)
	switch kind {
	case "string":
		return []any{text}
	case "uuid":
		raw, _ := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
		return []any{raw}
	case "float64":
		number, _ := strconv.ParseFloat(text, 64)
		return []any{number}
	}
	number, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return []any{number}
}

// isDefault says whether a tagged field need not be written.
func (f *Field) isDefault(given any) bool {
	text := fmt.Sprint(given)
	if f.Default != nil {
		return given == nil && f.Default == "null" || text == fmt.Sprint(f.Default)
	}
	return given == nil || text == "[]" || text == "" || text == "false" || strings.Trim(text, "0-") == ""
}

// reader takes tokens from the front.
type reader struct{ tokens []any }

func (r *reader) next() any {
	if len(r.tokens) == 0 {
		Say("gap", "the library shows fewer fields than the definition has")
	}
	token := r.tokens[0]
	r.tokens = r.tokens[1:]
	return token
}

// value is the JSON of a structure.
func (d *Definition) value(fields []Field, version int, r *reader) map[string]any {
	object := map[string]any{}
	for i := range fields {
		if f := &fields[i]; f.Versions.has(version) && !f.TaggedVersions.has(version) {
			object[f.Name] = d.one(f, f.Type, version, r)
		}
	}
	return object
}

func (d *Definition) one(f *Field, kind string, version int, r *reader) any {
	if !strings.HasPrefix(kind, "[]") && d.inner(f) != nil {
		if f.NullableVersions.has(version) && f.Type == kind {
			Say("gap", "this adapter does not support nullable structs")
		}
		return d.value(d.inner(f), version, r)
	}
	fits := false
	token := r.next()
	switch token := token.(type) {
	case Count:
		if fits = strings.HasPrefix(kind, "[]"); !fits {
			break
		} else if token < 0 {
			return nil
		}
		all := make([]any, token)
		for i := range all {
			all[i] = d.one(f, kind[2:], version, r)
		}
		return all
	case nil:
		fits = kind == "string" || kind == "bytes" || kind == "records"
	case bool:
		fits = kind == "bool"
	case string:
		if fits = kind == "string"; fits && !utf8.ValidString(token) {
			return map[string]string{"hex": hex.EncodeToString([]byte(token))}
		}
	case []byte:
		if kind == "uuid" && len(token) == 16 {
			return fmt.Sprintf("%x-%x-%x-%x-%x", token[:4], token[4:6], token[6:8], token[8:10], token[10:])
		} else if fits = kind == "bytes" || kind == "records"; fits {
			return map[string]string{"hex": hex.EncodeToString(token)}
		}
	case float64:
		if fits = kind == "float64"; math.IsNaN(token) || math.IsInf(token, 0) {
			return strings.Replace(strings.TrimPrefix(fmt.Sprint(token), "+"), "Inf", "Infinity", 1)
		}
	case int64:
		if fits = strings.Contains(kind, "int"); token > exact || token < -exact {
			return strconv.FormatInt(token, 10)
		}
	}
	if !fits {
		text, _ := json.Marshal(token)
		Say("gap", "the library returned %s, expected %s", text, f.Name)
	}
	return token
}
