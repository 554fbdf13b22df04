package main

import (
	"encoding/json"
	"errors"
	"os"
	"time"
)

type object = map[string]any

func answer(ask object) object {
	if ask["op"] == "start" {
		operations := object{"list_groups": object{"shows": []string{}}}
		return object{"protocol": 1, "peer": "my-client", "version": "0.1", "operations": operations}
	} else if ask["op"] != "list_groups" {
		return object{"unsupported": "no such operation"}
	}
	names, err := listGroups(ask["bootstrap"].(string), time.Duration(ask["timeout_ms"].(float64))*time.Millisecond)
	if errors.Is(err, errRefused) {
		return object{"refused": err.Error()}
	} else if err != nil {
		return object{"error": err.Error()}
	}
	groups := []object{}
	for _, name := range names {
		groups = append(groups, object{"GroupId": name})
	}
	return object{"value": object{"Groups": groups}}
}

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for ask := (object{}); in.Decode(&ask) == nil && ask["op"] != "stop"; ask = (object{}) {
		said := answer(ask)
		said["id"] = ask["id"]
		out.Encode(said)
	}
}
