module conform.local/backtest-franz-go

go 1.27.0

require (
	conform.local/client v0.0.0
	github.com/twmb/franz-go v1.20.6
)

require (
	github.com/klauspost/compress v1.20.3 // indirect
	github.com/pierrec/lz4/v4 v4.1.33 // indirect
	github.com/twmb/franz-go/pkg/kmsg v1.12.0 // indirect
	golang.org/x/crypto v0.45.0 // indirect
)

replace conform.local/client => ../../../adapters/go-client
