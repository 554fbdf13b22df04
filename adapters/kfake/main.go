// Runs kfake, franz-go's test broker, on 127.0.0.1: in plaintext, with SASL, and with TLS and client certificates.
// With several plaintext ports, the plaintext cluster has a node on each.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"log"
	"net"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kfake"
)

const password = "login-never-shown"

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: kfake PORT[,PORT...] SASL_PORT TLS_PORT PEM_FILE")
	}
	// kfake requires SASL or TLS for a whole cluster, so each port has its own. The main cluster starts last, because
	// the suite checks only its port for readiness.
	sasl := []kfake.Opt{
		kfake.EnableSASL(),
		// Some cases wait for the end of a session (KIP-368).
		kfake.BrokerConfigs(map[string]string{"connections.max.reauth.ms": "3000"}),
		kfake.ListenFn(func(network, address string) (net.Listener, error) {
			listener, err := net.Listen(network, address)
			return guestListener{listener, "127.0.0.1:" + strings.Split(os.Args[1], ",")[0]}, err
		}),
	}
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		sasl = append(sasl, kfake.Superuser(mechanism, "conform", password))
	}
	defer start(os.Args[2], sasl...).Close()
	defer start(os.Args[3], kfake.TLS(mutualTLS(os.Args[4]))).Close()
	// The empty name makes anonymous users super users.
	defer start(os.Args[1], kfake.EnableACLs(), kfake.Superuser("PLAIN", "", password), kfake.User("PLAIN", "guest", password)).Close()
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	<-stop
}

// The file holds the broker's key, its certificate, and the CA of both sides.
func mutualTLS(file string) *tls.Config {
	pem := must(os.ReadFile(file))
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(pem)
	return &tls.Config{
		Certificates: []tls.Certificate{must(tls.X509KeyPair(pem, pem))},
		ClientCAs:    authorities,
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}
}

func start(list string, options ...kfake.Opt) *kfake.Cluster {
	var ports []int
	for port := range strings.SplitSeq(list, ",") {
		ports = append(ports, must(strconv.Atoi(port)))
	}
	// The last node is the controller. The suite tests the first port, and only the controller creates topics.
	slices.Reverse(ports)
	return must(kfake.NewCluster(append(options, kfake.NumBrokers(len(ports)), kfake.Ports(ports...))...))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
