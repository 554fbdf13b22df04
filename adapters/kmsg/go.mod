module kafka-conform/adapters/kmsg

go 1.27.0

require github.com/twmb/franz-go/pkg/kmsg v1.15.1
