#!/bin/sh
# Builds the adapter in the folder that is given, with a copy of Sarama that has the files of inside/ in it.
# With `vet` after the folder, it lints that copy instead.
set -e
cd "$(dirname "$0")"
here=$PWD build=$1
sarama=$(go mod download -json github.com/IBM/sarama | sed -n 's/^\t"Dir": "\(.*\)",*$/\1/p')
rm -rf "$build/sarama"
cp -r "$sarama" "$build/sarama"
chmod -R u+w "$build/sarama"
cp inside/codec.go "$build/sarama/conform.go"
cp inside/payloads.go "$build/sarama/conform_payloads.go"
cp go.sum "$build/go.sum"
cp go.mod "$build/go.mod"
go mod edit -replace "conform.local/wire=$here/../go-wire" -replace "github.com/IBM/sarama=$build/sarama" "$build/go.mod"
(cd "$build/sarama" && go mod edit -require conform.local/wire@v0.0.0)
if [ "${2:-}" = vet ]; then
    rm "$build"/sarama/*_test.go
    exec go vet -modfile="$build/go.mod" github.com/IBM/sarama
fi
go build -modfile="$build/go.mod" -trimpath -buildvcs=false -o "$build/sarama-adapter" .
