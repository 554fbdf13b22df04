package main

import (
	"errors"

	"conform.local/client"
	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

// access returns the default configuration with a login and TLS.
func access(login client.Login, tls client.TLS) *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Net.TLS.Enable, config.Net.TLS.Config = tls.Config != nil, tls.Config
	config.Net.SASL.Enable, config.Net.SASL.Mechanism = login.Mechanism != "", sarama.SASLMechanism(login.Mechanism)
	config.Net.SASL.User, config.Net.SASL.Password = login.User, login.Password
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &conversation{mechanism: login.Mechanism} }
	return config
}

// conversation is a login with SCRAM, which Sarama leaves to its caller. Its examples use the same package.
type conversation struct {
	mechanism string
	*scram.ClientConversation
}

func (c *conversation) Begin(user, password, identity string) error {
	hash := map[string]scram.HashGeneratorFcn{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}[c.mechanism]
	login, err := hash.NewClient(user, password, identity)
	if err == nil {
		c.ClientConversation = login.NewConversation()
	}
	return err
}

// brokerOutcome converts an error of any call that does not alter configs to a result.
func brokerOutcome(err error) client.Result {
	var code sarama.KError
	if errors.As(err, &code) {
		return client.Result{"ErrorCode": int16(code)}
	} else if errors.Is(err, sarama.ErrSASLAuthenticationFailed) {
		// If the broker sent an error message, errors.As does not find the code.
		return client.Result{"ErrorCode": int16(sarama.ErrSASLAuthenticationFailed)}
	} else if err != nil {
		return client.Result{"error": err.Error()}
	}
	return client.Result{"ErrorCode": 0}
}
