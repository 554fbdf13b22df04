// Serves the sessions of the adapter kafka-go-client, whose admin calls need a later kafka-go. The other files are links to it.
package main

import "conform.local/client"

func main() {
	client.Library[struct{}]{Peer: "kafka-go", Module: "github.com/segmentio/kafka-go", Sessions: sessions}.Run()
}
