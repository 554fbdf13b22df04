package main

import (
	"errors"

	"conform.local/client"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// access returns the connection settings.
func access(servers []string, login client.Login, tls client.TLS) []kgo.Opt {
	options := []kgo.Opt{kgo.SeedBrokers(servers...), kgo.DialTLSConfig(tls.Config)}
	auth := scram.Auth{User: login.User, Pass: login.Password}
	switch login.Mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: login.User, Pass: login.Password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(auth.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(auth.AsSha512Mechanism()))
	}
	return options
}

// outcome converts a broker error or a library error to a result.
func outcome(err error, message string) client.Result {
	var known *kerr.Error
	if errors.As(err, &known) {
		return client.Result{"ErrorCode": known.Code, "ErrorMessage": message}
	} else if err != nil {
		return client.Result{"error": err.Error()}
	}
	return client.Result{"ErrorCode": 0}
}

func shownError(err error) client.Result {
	shown := outcome(err, "")
	delete(shown, "ErrorMessage")
	return shown
}
