// Serves the sessions of the adapter sarama-admin, whose admin calls need a later Sarama. The other files are links to it.
package main

import "conform.local/client"

func main() {
	client.Library[struct{}]{Peer: "sarama", Module: "github.com/IBM/sarama", Sessions: sessions}.Run()
}
