package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"conform.local/wire"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/fetch"
)

// The library writes magic 1 when it is asked for 0.
func (codec) Supports() map[string]map[string]string {
	return map[string]map[string]string{"RecordBatch": {"decode": "0-2", "encode": "1-2"}}
}

// Read returns the records that Client.Fetch returns.
func (codec) Read(_ string, _ int, batches []byte) (any, int, error) {
	// The set reads only its size from a plain reader, so it gets a whole response around it.
	body := slices.Concat([]byte{0, 0, 0, 7, 0, 0, 0, 1, 0, 1, 't', 0, 0, 0, 1}, make([]byte, 14), sized(batches))
	_, message, err := protocol.ReadResponse(bytes.NewBuffer(sized(body)), protocol.Fetch, 0)
	if err != nil {
		return nil, 0, err
	}
	var batch wire.Batch
	for records := message.(*fetch.Response).Topics[0].Partitions[0].RecordSet.Records; records != nil; {
		r, err := records.ReadRecord()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, 0, err
		}
		record := wire.Record{Offset: wire.Long(r.Offset), Timestamp: wire.Long(r.Time.UnixMilli()), Key: all(r.Key), Value: all(r.Value)}
		for _, header := range r.Headers {
			record.Headers = append(record.Headers, wire.Header{Key: wire.Text(header.Key), Value: header.Value})
		}
		batch.Records = append(batch.Records, record)
	}
	return wire.Batches{Batches: []wire.Batch{batch}}, 0, nil
}

func sized(content []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(content))), content...)
}

func all(field protocol.Bytes) wire.Bytes {
	content, err := protocol.ReadAll(field)
	if err != nil {
		wire.Say("error", "%v", err)
	}
	return content
}

// Write encodes each batch as Client.Produce does.
func (codec) Write(_ string, _ int, value []byte, unusual []string) ([]byte, error) {
	wire.Takes(unusual)
	var written []byte
	for _, batch := range wire.Given[wire.Batches](value).Batches {
		if batch.ProducerID != nil && *batch.ProducerID != -1 {
			wire.Say("unsupported", "the encoder cannot be given a producer")
		}
		var records []protocol.Record
		for _, r := range batch.Records {
			record := protocol.Record{Time: time.UnixMilli(int64(r.Timestamp)), Key: protocol.NewBytes(r.Key), Value: protocol.NewBytes(r.Value)}
			for _, header := range r.Headers {
				record.Headers = append(record.Headers, protocol.Header{Key: string(header.Key), Value: header.Value})
			}
			records = append(records, record)
		}
		attributes := protocol.Attributes(slices.Index(wire.Codecs, batch.Codec))
		set := protocol.RecordSet{Version: *batch.Magic, Attributes: attributes, Records: protocol.NewRecordReader(records...)}
		var out bytes.Buffer
		if _, err := set.WriteTo(&out); err != nil {
			return nil, err
		}
		written = append(written, out.Bytes()[4:]...)
	}
	return written, nil
}
