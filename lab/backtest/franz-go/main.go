// Serves the sessions of the adapter kadm, whose admin client needs a later franz-go. The other files are links to it.
package main

import "conform.local/client"

func main() {
	client.Library[struct{}]{Peer: "franz-go", Module: "github.com/twmb/franz-go", Sessions: sessions(nil)}.Run()
}
