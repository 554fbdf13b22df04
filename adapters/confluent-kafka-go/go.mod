module conform.local/confluent-kafka-go

go 1.27.0

require (
	conform.local/client v0.0.0
	github.com/confluentinc/confluent-kafka-go/v2 v2.14.1
)

replace conform.local/client => ../go-client
