package main

import (
	"errors"
	"strings"

	"conform.local/client"
	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"
)

// mechanism is nil without a login.
func mechanism(login client.Login) (sasl.Mechanism, error) {
	switch login.Mechanism {
	case "PLAIN":
		return plain.Mechanism{Username: login.User, Password: login.Password}, nil
	case "SCRAM-SHA-256":
		return scram.Mechanism(scram.SHA256, login.User, login.Password)
	case "SCRAM-SHA-512":
		return scram.Mechanism(scram.SHA512, login.User, login.Password)
	}
	return nil, nil
}

// outcome converts a library error to a result. The broker's message appears only in the error's text.
func outcome(err error) client.Result {
	var code kafka.Error
	if errors.As(err, &code) {
		result := client.Result{"ErrorCode": int16(code)}
		if message, ok := strings.CutPrefix(err.Error(), code.Error()+": "); ok {
			result["ErrorMessage"] = message
		}
		return result
	} else if err != nil {
		return client.Result{"error": err.Error()}
	}
	return client.Result{"ErrorCode": 0}
}
