// Reads and writes a record batch with franz-go's kmsg, when the bench record-batch asks. remote.rs has the protocol.
package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	crcAt        = 17
	attributesAt = 21
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// read verifies the checksum and sums the records. It reuses one record, whose strings point into the input.
func read(input []byte, batch *kmsg.RecordBatch, keep *[]kmsg.Record) (sum int64) {
	check(batch.ReadFrom(input))
	if crc32.Checksum(input[attributesAt:], castagnoli) != uint32(batch.CRC) {
		panic("wrong checksum")
	}
	var record kmsg.Record
	rest := batch.Records
	for range batch.NumRecords {
		length, size := binary.Varint(rest)
		size += int(length)
		check(record.UnsafeReadFrom(rest[:size]))
		rest = rest[size:]
		sum += batch.FirstOffset + int64(record.OffsetDelta) + batch.FirstTimestamp + record.TimestampDelta64
		sum += weight(record.Key) + weight(record.Value)
		for i := range record.Headers {
			sum += int64(len(record.Headers[i].Key)) + weight(record.Headers[i].Value)
		}
		if keep != nil {
			*keep = append(*keep, record)
			record = kmsg.Record{}
		}
	}
	return sum
}

func weight(text []byte) int64 {
	if len(text) == 0 {
		return 0
	}
	return int64(len(text)) + int64(text[0])
}

// write appends the records behind a header without records, which saves a copy. The lengths are those that were read.
func write(out []byte, header *kmsg.RecordBatch, records []kmsg.Record) []byte {
	out = header.AppendTo(out)
	for i := range records {
		out = records[i].AppendTo(out)
	}
	binary.BigEndian.PutUint32(out[crcAt:], crc32.Checksum(out[attributesAt:], castagnoli))
	return out
}

func main() {
	var (
		input, out    []byte
		header, batch kmsg.RecordBatch
		records       []kmsg.Record
		sum           int64
	)
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<24)
	fmt.Println("ready")
	for lines.Scan() {
		operation, argument, _ := strings.Cut(lines.Text(), " ")
		if operation == "load" {
			var err error
			input, err = hex.DecodeString(argument)
			check(err)
			records = nil
			sum = read(input, &header, &records)
			header.Records, header.CRC = nil, 0
			if !bytes.Equal(write(nil, &header, records), input) {
				panic("kmsg writes other bytes than it read")
			}
			fmt.Println(sum)
			continue
		}
		count, err := strconv.Atoi(argument)
		check(err)
		start := time.Now()
		for range count {
			if operation == "write" {
				out = write(out[:0], &header, records)
			} else if read(input, &batch, nil) != sum {
				panic("another sum than before")
			}
		}
		fmt.Println(time.Since(start).Nanoseconds())
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
