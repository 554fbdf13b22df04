// Command kmsg-adapter speaks the adapter protocol for franz-go's kmsg: one JSON line in, one out. Its argument is the folder
// with Kafka's definitions, by whose names the suite calls messages and fields.
package main

import (
	"bufio"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"reflect"
	"runtime/debug"
	"sort"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// asked is a line from the suite.
type asked struct {
	Op       string          `json:"op"`
	Protocol int             `json:"protocol"`
	ID       json.RawMessage `json:"id"`
	Message  string          `json:"message"`
	Version  int             `json:"version"`
	Part     string          `json:"part"`
	Bytes    string          `json:"bytes"`
	Value    map[string]any  `json:"value"`
}

type (
	// unsupported is what the library cannot do.
	unsupported string
	// gap is what the library can do, but this adapter cannot ask for.
	gap string
)

func main() {
	messages, err := load(strings.Join(os.Args[1:], " "))
	if err != nil {
		quit(err)
	}
	in, out := json.NewDecoder(bufio.NewReader(os.Stdin)), json.NewEncoder(os.Stdout)
	in.UseNumber()
	out.SetEscapeHTML(false)
	for {
		var a asked
		if err := in.Decode(&a); err == io.EOF || a.Op == "stop" {
			return
		} else if err != nil {
			quit(err)
		} else if a.Op != "start" {
			out.Encode(answer(a, messages))
		} else if a.Protocol != 1 {
			quit(fmt.Errorf("expected protocol 1, got %d", a.Protocol))
		} else {
			out.Encode(handshake(messages))
		}
	}
}

func quit(why error) {
	fmt.Fprintf(os.Stderr, "kmsg adapter: %v\n", why)
	os.Exit(2)
}

func handshake(messages map[string]definition) map[string]any {
	version := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, dep := range info.Deps {
			if strings.HasSuffix(dep.Path, "/kmsg") {
				version = strings.TrimPrefix(dep.Version, "v")
			}
		}
	}
	supports := map[string]any{"RequestHeader": map[string]string{"encode": "0-2"}}
	for name, d := range messages {
		if d.make != nil {
			versions := fmt.Sprintf("0-%d", d.make().MaxVersion())
			supports[name] = map[string]string{"decode": versions, "encode": versions}
		}
	}
	return map[string]any{
		"protocol": 1, "peer": "kmsg", "version": version, "language": "go", "supports": supports, "operations": struct{}{},
	}
}

func answer(a asked, messages map[string]definition) (answer map[string]any) {
	defer func() {
		switch why := recover().(type) {
		case nil:
		case unsupported:
			answer = map[string]any{"unsupported": why}
		case gap:
			answer = map[string]any{"gap": why}
		default:
			answer = map[string]any{"panic": fmt.Sprint(why)}
		}
		answer["id"] = a.ID
	}()
	d, ok := messages[a.Message]
	if !ok {
		panic(unsupported("no message " + a.Message))
	}
	if d.make == nil {
		return map[string]any{"bytes": hex.EncodeToString(encodeHeader(a, d))}
	}
	m := d.make()
	if a.Version < 0 || a.Version > int(m.MaxVersion()) {
		panic(unsupported(fmt.Sprintf("%s has versions 0-%d", a.Message, m.MaxVersion())))
	}
	m.SetVersion(int16(a.Version))
	request, isRequest := m.(kmsg.Request)
	switch {
	case a.Part == "frame" && a.Op == "encode" && isRequest:
		var h header
		structFromJSON(reflect.ValueOf(&h).Elem(), messages["RequestHeader"].Fields, a.Value["header"].(map[string]any))
		structFromJSON(reflect.ValueOf(m).Elem(), d.Fields, a.Value["body"].(map[string]any))
		if h.RequestApiKey != request.Key() || h.RequestApiVersion != request.GetVersion() {
			panic(unsupported("RequestFormatter writes the message's own key and version"))
		}
		return map[string]any{"bytes": hex.EncodeToString(h.format(request))}
	case a.Part != "body" && a.Part != "":
		panic(unsupported("kmsg reads no headers and writes only those of requests"))
	case a.Op == "encode":
		structFromJSON(reflect.ValueOf(m).Elem(), d.Fields, a.Value)
		return map[string]any{"bytes": hex.EncodeToString(m.AppendTo(nil))}
	case a.Op != "decode" && a.Op != "recode":
		panic(unsupported("no operation " + a.Op))
	}
	src := unhex(a.Bytes)
	if err := m.ReadFrom(src); err != nil {
		return map[string]any{"error": err.Error()}
	}
	if a.Op == "recode" {
		return map[string]any{"bytes": hex.EncodeToString(m.AppendTo(nil))}
	}
	return map[string]any{"value": structToJSON(reflect.ValueOf(m).Elem(), d.Fields, a.Version), "left": left(a, d, src)}
}

// left returns how many bytes the library did not read. The library does not report this, but it reads front to back,
// so the shortest prefix that it accepts shows how much it read.
func left(a asked, d definition, src []byte) int {
	enough := func(n int) bool {
		m := d.make()
		m.SetVersion(int16(a.Version))
		return m.ReadFrom(src[:n:n]) == nil
	}
	if len(src) == 0 || !enough(len(src)-1) {
		return 0
	}
	return len(src) - sort.Search(len(src)-1, enough)
}

// header is a request header. It also acts as a bodiless request of any key and version, because the library's
// RequestFormatter writes a header only as part of a request.
type header struct {
	RequestApiKey     int16
	RequestApiVersion int16
	CorrelationID     int32
	ClientID          *string
	UnknownTags       kmsg.Tags
	flexible          bool
}

func (h *header) Key() int16                  { return h.RequestApiKey }
func (h *header) MaxVersion() int16           { return h.RequestApiVersion }
func (h *header) SetVersion(int16)            {}
func (h *header) GetVersion() int16           { return h.RequestApiVersion }
func (h *header) IsFlexible() bool            { return h.flexible }
func (h *header) ReadFrom([]byte) error       { return nil }
func (h *header) AppendTo(dst []byte) []byte  { return dst }
func (h *header) ResponseKind() kmsg.Response { return nil }

// format writes size, header and body of a request.
func (h *header) format(r kmsg.Request) []byte {
	if h.UnknownTags.Len() > 0 {
		panic(unsupported("RequestFormatter writes no tagged fields"))
	}
	var options []kmsg.RequestFormatterOpt
	if h.ClientID != nil {
		options = append(options, kmsg.FormatterClientID(*h.ClientID))
	}
	return kmsg.NewRequestFormatter(options...).AppendRequest(nil, r, h.CorrelationID)
}

func encodeHeader(a asked, d definition) []byte {
	if a.Op != "encode" || a.Message != "RequestHeader" {
		panic(unsupported("kmsg reads no headers and writes only those of requests"))
	}
	h := header{flexible: a.Version == 2}
	structFromJSON(reflect.ValueOf(&h).Elem(), d.Fields, a.Value)
	if plain := h.RequestApiKey == 7 && h.RequestApiVersion == 0; plain != (a.Version == 0) {
		panic(unsupported("RequestFormatter writes header 0 for ControlledShutdown version 0 alone"))
	}
	return h.format(&h)[4:]
}
