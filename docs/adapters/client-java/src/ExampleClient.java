import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.zip.CRC32C;

/** A tiny producer and consumer for a healthy cluster. Delete this file once Sessions.java calls your client. */
class ExampleClient {
    static final Api PRODUCE = new Api(0, 3), FETCH = new Api(1, 4), METADATA = new Api(3, 0);
    static final int COMPRESSION_BITS = 0x07, CONTROL_BIT = 0x20;
    static final int MAX_POLL_RECORDS = 500;

    record Api(int key, int version) {}

    record Place(String topic, int partition, long offset) {
        Place at(long other) {
            return new Place(topic, partition, other);
        }
    }

    record Header(byte[] key, byte[] value) {}

    record Record(Place place, byte[] key, byte[] value, List<Header> headers) {}

    record Fetched(List<Record> records, Place next) {}

    @SuppressWarnings("serial")
    static class BrokerError extends IOException {
        final int code;

        BrokerError(int code) {
            super("the broker returned error " + code);
            this.code = code;
        }
    }

    static class Producer {
        final Cluster cluster;
        final List<Runnable> queue = new ArrayList<>();

        Producer(Cluster cluster) {
            this.cluster = cluster;
        }

        void send(Record record, BiConsumer<Place, Exception> done) {
            queue.add(() -> {
                try {
                    byte[] head = pack((short) -1, (short) -1, cluster.timeoutMs); // no transaction, all replicas
                    Reader response = cluster.askLeader(PRODUCE, head, record.place, sized(batchOf(record)));
                    done.accept(record.place.at(response.readLong()), null);
                } catch (IOException error) {
                    done.accept(null, error);
                }
            });
        }

        void flush() {
            queue.forEach(Runnable::run);
            queue.clear();
        }

        void close() {
            queue.clear();
        }
    }

    static class Consumer {
        final Cluster cluster;
        final List<Place> positions = new ArrayList<>();

        Consumer(Cluster cluster) {
            this.cluster = cluster;
        }

        void assign(Place from) {
            positions.add(from);
        }

        List<Record> poll(int timeoutMs) throws IOException {
            for (int index = 0; index < positions.size(); index++) {
                Fetched fetched = fetch(positions.get(index), timeoutMs / positions.size());
                positions.set(index, fetched.next);
                if (!fetched.records.isEmpty()) return fetched.records;
            }
            return List.of();
        }

        void close() {
            positions.clear();
        }

        Fetched fetch(Place from, int waitMs) throws IOException {
            // A limit of one byte gets exactly one batch (KIP-74).
            byte[] head = pack(-1, waitMs, 1, 1, (byte) 0); // replica, wait, min and max bytes, isolation
            Reader response = cluster.askLeader(FETCH, head, from, pack(from.offset, 1));
            response.skipNBytes(16); // high watermark, last stable offset
            response.skipNBytes(16L * response.readInt()); // aborted transactions
            return response.readInt() > 0 ? readBatch(response, from) : new Fetched(List.of(), from);
        }
    }

    record Cluster(String bootstrap, int timeoutMs) {
        /** Sends a request about one partition. Returns what follows that partition's error code. */
        Reader askLeader(Api api, byte[] head, Place place, byte[] tail) throws IOException {
            Reader response = ask(leader(place), api, pack(head, 1, place.topic, 1, place.partition, tail));
            response.skipNBytes(api == FETCH ? 8 : 4); // throttle time of a fetch, count of topics
            response.readUTF();
            response.skipNBytes(8); // count of partitions, index
            response.checkCode();
            return response;
        }

        InetSocketAddress leader(Place place) throws IOException {
            var first = URI.create("tcp://" + bootstrap.split(",")[0]);
            Reader response = ask(new InetSocketAddress(first.getHost(), first.getPort()), METADATA, pack(1, place.topic));
            var nodes = new HashMap<Integer, InetSocketAddress>();
            for (int left = response.readInt(); left > 0; left--) {
                nodes.put(response.readInt(), new InetSocketAddress(response.readUTF(), response.readInt()));
            }
            response.skipNBytes(4); // count of topics
            response.checkCode();
            response.readUTF();
            for (int left = response.readInt(); left > 0; left--) {
                response.skipNBytes(2); // error code
                int index = response.readInt(), leader = response.readInt();
                if (index == place.partition && nodes.containsKey(leader)) return nodes.get(leader);
                response.skipNBytes(4L * response.readInt()); // replicas
                response.skipNBytes(4L * response.readInt()); // those in sync
            }
            throw new IOException("partition " + place.partition + " has no leader");
        }

        Reader ask(InetSocketAddress address, Api api, byte[] body) throws IOException {
            try (var socket = new Socket()) {
                socket.connect(address, timeoutMs);
                socket.setSoTimeout(timeoutMs);
                byte[] header = pack((short) api.key, (short) api.version, 0, (short) -1); // correlation id, no client id
                socket.getOutputStream().write(sized(pack(header, body)));
                var in = new DataInputStream(socket.getInputStream());
                var response = new Reader(in.readNBytes(in.readInt()));
                response.skipNBytes(4); // correlation id
                return response;
            }
        }
    }

    static class Reader extends DataInputStream {
        Reader(byte[] data) {
            super(new ByteArrayInputStream(data));
        }

        void checkCode() throws IOException {
            short code = readShort();
            if (code != 0) throw new BrokerError(code);
        }

        long varint() throws IOException {
            long zigzag = 0;
            for (int shift = 0; ; shift += 7) {
                int next = readUnsignedByte();
                zigzag |= (next & 0x7FL) << shift;
                if (next < 0x80) return (zigzag >>> 1) ^ -(zigzag & 1);
            }
        }

        byte[] varbytes() throws IOException {
            long size = varint();
            if (size > available()) throw new IOException("the response ends early");
            return size < 0 ? null : readNBytes((int) size);
        }
    }

    static Fetched readBatch(Reader batch, Place from) throws IOException {
        long base = batch.readLong();
        batch.skipNBytes(8); // length, leader epoch
        int magic = batch.readByte();
        batch.skipNBytes(4); // checksum
        int attributes = batch.readShort(), lastDelta = batch.readInt();
        if (magic != 2 || (attributes & COMPRESSION_BITS) != 0) {
            throw new IOException("the example reads only uncompressed batches of format 2");
        }
        batch.skipNBytes(30); // timestamps, producer, sequence
        var records = new ArrayList<Record>();
        for (int left = (attributes & CONTROL_BIT) == 0 ? batch.readInt() : 0; left > 0; left--) {
            var fields = new Reader(batch.varbytes());
            fields.skipNBytes(1); // attributes
            fields.varint(); // timestamp
            Place place = from.at(base + fields.varint());
            if (records.size() == MAX_POLL_RECORDS) return new Fetched(records, place);
            if (place.offset >= from.offset) records.add(new Record(place, fields.varbytes(), fields.varbytes(), List.of()));
        }
        return new Fetched(records, from.at(base + lastDelta + 1));
    }

    static byte[] batchOf(Record record) throws IOException {
        byte[] fields = pack(new byte[3], varbytes(record.key), varbytes(record.value), varint(record.headers.size()));
        for (Header header : record.headers) {
            fields = pack(fields, varbytes(header.key), varbytes(header.value));
        }
        long now = System.currentTimeMillis();
        // Attributes, last offset delta, timestamps, no producer id, epoch or sequence, one record.
        byte[] checked = pack((short) 0, 0, now, now, -1L, (short) -1, -1, 1, varbytes(fields));
        var checksum = new CRC32C();
        checksum.update(checked);
        return pack(0L, sized(pack(-1, (byte) 2, (int) checksum.getValue(), checked))); // offset, leader epoch, magic
    }

    static byte[] sized(byte[] data) throws IOException {
        return pack(data.length, data);
    }

    static byte[] varbytes(byte[] data) throws IOException {
        return data == null ? varint(-1) : pack(varint(data.length), data);
    }

    static byte[] varint(int number) {
        var out = new ByteArrayOutputStream();
        int zigzag = (number << 1) ^ (number >> 31);
        for (; zigzag >>> 7 != 0; zigzag >>>= 7) out.write(zigzag | 0x80);
        out.write(zigzag);
        return out.toByteArray();
    }

    /** Writes each value in the size of its type. */
    static byte[] pack(Object... values) throws IOException {
        var bytes = new ByteArrayOutputStream();
        var out = new DataOutputStream(bytes);
        for (Object value : values) {
            if (value instanceof Byte number) out.writeByte(number);
            else if (value instanceof Short number) out.writeShort(number);
            else if (value instanceof Integer number) out.writeInt(number);
            else if (value instanceof Long number) out.writeLong(number);
            else if (value instanceof String text) out.writeUTF(text);
            else out.write((byte[]) value);
        }
        return bytes.toByteArray();
    }
}
