import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.MemoryRecordsBuilder;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.utils.internals.BufferSupplier;

/**
 * Reads and writes a record batch as the consumer and the producer of Apache Kafka's Java client do, when the bench
 * record-batch asks. remote.rs has the protocol.
 */
public final class RecordBatches {
    private RecordBatches() {}

    public static void main(String[] args) throws IOException {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        ByteBuffer input = null;
        ByteBuffer out = null;
        List<SimpleRecord> records = new ArrayList<>();
        long sum = 0;
        System.out.println("ready");
        for (String line; (line = lines.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[0].equals("load")) {
                input = ByteBuffer.wrap(HexFormat.of().parseHex(words[1]));
                out = ByteBuffer.allocate(input.capacity());
                records.clear();
                MemoryRecords.readableRecords(input).records().forEach(record -> records.add(new SimpleRecord(record)));
                if (!write(records, out).buffer().equals(input)) {
                    throw new IllegalStateException("kafka-clients writes other bytes than it read");
                }
                System.out.println(sum = read(input));
                continue;
            }
            boolean writes = words[0].equals("write");
            int count = Integer.parseInt(words[1]);
            long start = System.nanoTime();
            for (int call = 0; call < count; call++) {
                if (writes ? write(records, out).sizeInBytes() != input.capacity() : read(input) != sum) {
                    throw new IllegalStateException("another result than before");
                }
            }
            System.out.println(System.nanoTime() - start);
        }
    }

    private static long read(ByteBuffer input) {
        long sum = 0;
        for (RecordBatch batch : MemoryRecords.readableRecords(input).batches()) {
            batch.ensureValid();
            try (var records = batch.streamingIterator(BufferSupplier.NO_CACHING)) {
                while (records.hasNext()) {
                    Record record = records.next();
                    sum += record.offset() + record.timestamp() + weight(record.key()) + weight(record.value());
                    for (Header header : record.headers()) {
                        byte[] value = header.value();
                        sum += header.key().length() + value.length + (value[0] & 0xff);
                    }
                }
            }
        }
        return sum;
    }

    private static long weight(ByteBuffer text) {
        return text == null || !text.hasRemaining() ? 0 : text.remaining() + (text.get(text.position()) & 0xff);
    }

    private static MemoryRecords write(List<SimpleRecord> records, ByteBuffer out) {
        MemoryRecordsBuilder builder = MemoryRecords.builder(out.clear(), Compression.NONE, TimestampType.CREATE_TIME, 0);
        for (SimpleRecord record : records) {
            builder.append(record);
        }
        return builder.build();
    }
}
