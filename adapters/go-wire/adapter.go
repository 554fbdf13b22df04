package wire

import (
	"bufio"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"
)

// Codec is a client: it writes requests and reads responses.
type Codec interface {
	// Versions are the first and last version of an API, and whether the client has it.
	Versions(key int16) (first, last int, ok bool)
	// Encode writes the body of a request.
	Encode(key int16, version int, tokens []any) ([]byte, error)
	// Decode reads the body of a response, and says how many bytes it left. Some versions of a message have tagged fields,
	// which are not among the tokens.
	Decode(key int16, version int, isTagged bool, body []byte) (tokens []any, left int, err error)
}

// said is a reply without a value: its key in the adapter protocol, and the reason.
type said struct{ word, why string }

// Say aborts the current request with this reply.
func Say(word, why string, args ...any) { panic(said{word, fmt.Sprintf(why, args...)}) }

// Call runs the library, and attributes any panic to it.
func Call[T any](library func() T) T {
	defer func() {
		if why := recover(); why != nil {
			if why, ok := why.(said); ok {
				panic(why)
			}
			Say("panic", "%v", why)
		}
	}()
	return library()
}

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
	Unusual  []string        `json:"unusual"`
}

// Run speaks the adapter protocol for the library of a Go module. The program's argument is the folder with the definitions.
func Run(peer, module string, codec Codec) {
	messages, err := load(strings.Join(os.Args[1:], " "))
	if err != nil {
		quit(peer, err)
	}
	in, out := json.NewDecoder(bufio.NewReader(os.Stdin)), json.NewEncoder(os.Stdout)
	in.UseNumber()
	out.SetEscapeHTML(false)
	for {
		var a asked
		if err := in.Decode(&a); err == io.EOF || a.Op == "stop" {
			return
		} else if err != nil {
			quit(peer, err)
		} else if a.Op != "start" {
			out.Encode(answer(a, messages, codec))
		} else if a.Protocol != 1 {
			quit(peer, fmt.Errorf("expected protocol 1, got %d", a.Protocol))
		} else {
			out.Encode(handshake(peer, module, messages, codec))
		}
	}
}

func quit(peer string, why error) {
	fmt.Fprintf(os.Stderr, "%s adapter: %v\n", peer, why)
	os.Exit(2)
}

func handshake(peer, module string, messages map[string]Definition, codec Codec) map[string]any {
	version := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, dep := range info.Deps {
			if dep.Path == module {
				version = strings.TrimPrefix(dep.Version, "v")
			}
		}
	}
	supports := map[string]any{}
	if codec, ok := codec.(Payloads); ok {
		for name, versions := range codec.Supports() {
			supports[name] = versions
		}
	}
	for name, d := range messages {
		if first, last, ok := codec.Versions(*d.APIKey); ok {
			direction := map[string]string{"request": "encode", "response": "decode"}[d.Type]
			supports[name] = map[string]string{direction: fmt.Sprintf("%d-%d", first, last)}
		}
	}
	return map[string]any{
		"protocol": 1, "peer": peer, "version": version, "language": "go", "supports": supports, "operations": struct{}{},
	}
}

func answer(a asked, messages map[string]Definition, codec Codec) (answer map[string]any) {
	defer func() {
		switch why := recover().(type) {
		case nil:
		case said:
			answer = map[string]any{why.word: why.why}
		default:
			// Call catches the library's panics, so this one is the adapter's.
			answer = map[string]any{"gap": fmt.Sprint("this adapter failed: ", why)}
		}
		answer["id"] = a.ID
	}()
	if codec, ok := codec.(Payloads); ok && codec.Supports()[a.Message] != nil {
		return payload(a, codec)
	}
	d, ok := messages[a.Message]
	if !ok {
		Say("unsupported", "no message %s", a.Message)
	}
	first, last, ok := codec.Versions(*d.APIKey)
	if !ok || a.Version < first || a.Version > last || (a.Op == "encode") != (d.Type == "request") || a.Op == "recode" {
		Say("unsupported", "no %s of %s version %d", a.Op, a.Message, a.Version)
	} else if a.Part != "body" && a.Part != "" {
		Say("unsupported", "the library does not expose headers and frames")
	}
	if a.Op == "encode" {
		written, err := codec.Encode(*d.APIKey, a.Version, d.tokens(d.Fields, a.Version, a.Value))
		if err != nil {
			Say("error", "%v", err)
		}
		return map[string]any{"bytes": hex.EncodeToString(written)}
	}
	body, err := hex.DecodeString(a.Bytes)
	if err != nil {
		panic(err)
	}
	tokens, left, err := codec.Decode(*d.APIKey, a.Version, d.isTagged(d.Fields, a.Version), body)
	if err != nil {
		Say("error", "%v", err)
	}
	r := reader{tokens}
	value := d.value(d.Fields, a.Version, &r)
	if len(r.tokens) > 0 {
		Say("gap", "the library shows more fields than the definition has")
	}
	return map[string]any{"value": value, "left": left}
}
