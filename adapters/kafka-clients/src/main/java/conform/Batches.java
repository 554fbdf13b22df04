package conform;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.record.*;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.common.utils.internals.*;

/** Record batches to and from the suite's JSON. */
final class Batches {
    /** Reads as the consumer does with check.crcs=true, which is its default. */
    static ObjectNode read(ByteBuffer bytes) {
        ObjectNode value = Values.JSON.createObjectNode();
        ArrayNode batches = value.putArray("Batches");
        for (var batch : MemoryRecords.readableRecords(bytes).batches()) {
            batch.ensureValid();
            ObjectNode json = batches.addObject().put("Magic", batch.magic()).put("Codec", batch.compressionType().name);
            json.put("TimestampType", batch.timestampType().name);
            if (batch instanceof DefaultRecordBatch current) {
                json.put("IsTransactional", batch.isTransactional()).put("IsControl", batch.isControlBatch());
                json.put("BaseOffset", "" + batch.baseOffset()).put("LastOffsetDelta", (int) (batch.lastOffset() - batch.baseOffset()));
                json.put("PartitionLeaderEpoch", batch.partitionLeaderEpoch());
                json.put("BaseTimestamp", "" + current.baseTimestamp()).put("MaxTimestamp", "" + batch.maxTimestamp());
                json.put("ProducerId", "" + batch.producerId()).put("ProducerEpoch", batch.producerEpoch());
                json.put("BaseSequence", batch.baseSequence());
            }
            ArrayNode records = json.putArray("Records");
            try (var each = batch.streamingIterator(BufferSupplier.NO_CACHING)) {
                while (each.hasNext()) {
                    var record = each.next();
                    record.ensureValid();
                    ObjectNode one = records.addObject().put("Offset", "" + record.offset()).put("Timestamp", "" + record.timestamp());
                    one.set("Key", shown(Utils.toNullableArray(record.key())));
                    one.set("Value", shown(Utils.toNullableArray(record.value())));
                    ArrayNode headers = one.putArray("Headers");
                    for (Header header : record.headers()) {
                        headers.addObject().put("Key", header.key()).set("Value", shown(header.value()));
                    }
                }
            }
        }
        return value;
    }

    /** Writes with the builder of the producer, the broker and the log cleaner. */
    static byte[] write(JsonNode value, JsonNode unusual) {
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        for (JsonNode batch : value.get("Batches")) {
            boolean isEmpty = batch.get("Records").isEmpty();
            for (JsonNode name : unusual) {
                if (name.asText().equals("MaxTimestamp") || isEmpty && !batch.get("Codec").asText().equals("none")) {
                    throw new Adapter.Unsupported("the builder chooses MaxTimestamp, and compresses no empty batch");
                }
            }
            all.writeBytes(Utils.toArray(isEmpty ? empty(batch) : built(batch)));
        }
        return all.toByteArray();
    }

    private static ByteBuffer empty(JsonNode batch) {
        if (batch.get("BaseTimestamp").asLong() != -1) {
            throw new Adapter.Unsupported("an empty batch has no BaseTimestamp");
        }
        ByteBuffer header = ByteBuffer.allocate(DefaultRecordBatch.RECORD_BATCH_OVERHEAD);
        long base = batch.get("BaseOffset").asLong();
        DefaultRecordBatch.writeEmptyHeader(
            header, (byte) 2, batch.get("ProducerId").asLong(), (short) batch.get("ProducerEpoch").asInt(),
            batch.get("BaseSequence").asInt(), base, base + batch.get("LastOffsetDelta").asInt(),
            batch.get("PartitionLeaderEpoch").asInt(), timestampType(batch), batch.get("MaxTimestamp").asLong(),
            batch.get("IsTransactional").asBoolean(), batch.get("IsControl").asBoolean());
        return header.flip();
    }

    private static ByteBuffer built(JsonNode batch) {
        byte magic = (byte) batch.get("Magic").asInt();
        JsonNode records = batch.get("Records");
        long base = (magic == 2 ? batch.get("BaseOffset") : records.get(0).get("Offset")).asLong();
        boolean isControl = batch.path("IsControl").asBoolean();
        var builder = new MemoryRecordsBuilder(
            ByteBuffer.allocate(1024), magic, Compression.of(batch.get("Codec").asText()).build(), timestampType(batch), base,
            records.get(0).path("Timestamp").asLong(-1), batch.path("ProducerId").asLong(-1),
            (short) batch.path("ProducerEpoch").asInt(-1), batch.path("BaseSequence").asInt(-1),
            batch.path("IsTransactional").asBoolean(), isControl, batch.path("PartitionLeaderEpoch").asInt(-1), Integer.MAX_VALUE);
        for (JsonNode record : records) {
            List<Header> headers = new ArrayList<>();
            record.path("Headers").forEach(header -> headers.add(new RecordHeader(header.get("Key").asText(), given(header.get("Value")))));
            var one = new SimpleRecord(
                magic == 0 ? -1 : record.get("Timestamp").asLong(), given(record.get("Key")), given(record.get("Value")),
                headers.toArray(Header[]::new));
            if (isControl) {
                builder.appendControlRecordWithOffset(record.get("Offset").asLong(), one);
            } else {
                builder.appendWithOffset(record.get("Offset").asLong(), one);
            }
        }
        if (magic == 2) {
            builder.overrideLastOffset(base + batch.get("LastOffsetDelta").asInt());
        }
        return builder.build().buffer();
    }

    private static TimestampType timestampType(JsonNode batch) {
        return TimestampType.forName(batch.path("TimestampType").asText("CreateTime"));
    }

    private static JsonNode shown(byte[] bytes) {
        return bytes == null ? null : Values.JSON.createObjectNode().put("hex", HexFormat.of().formatHex(bytes));
    }

    private static byte[] given(JsonNode json) {
        return json.isNull() ? null : HexFormat.of().parseHex(json.get("hex").asText());
    }
}
