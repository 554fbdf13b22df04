package conform;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Shows without the suite that a KafkaProducer can lose a record of a committed transaction.
 *
 * <p>A scripted broker without transaction version 2 writes the first batch, and answers UNKNOWN_SERVER_ERROR. The
 * application aborts while the producer's thread is still in the callback. The producer then keeps its epoch and uses the
 * sequence again, so the broker drops the next batch as a repeat. {@code AbortProof MILLIS} waits before the abort: with
 * 1000, as in the control, nothing is lost.
 */
public final class AbortProof {
    private static final short PRODUCE = 0, METADATA = 3, FIND_COORDINATOR = 10, API_VERSIONS = 18;
    private static final short INIT_PRODUCER_ID = 22, ADD_PARTITIONS = 24, END_TXN = 26;
    /** The only version of each API. */
    private static final Map<Short, Integer> VERSIONS =
        Map.of(PRODUCE, 3, METADATA, 4, FIND_COORDINATOR, 1, API_VERSIONS, 0, INIT_PRODUCER_ID, 3, ADD_PARTITIONS, 0, END_TXN, 0);

    private final ServerSocket listener = new ServerSocket(0, 8, InetAddress.getLoopbackAddress());
    private final List<String> log = new CopyOnWriteArrayList<>();
    private byte[] lastSequence = {};
    private short epoch;

    private AbortProof() throws IOException {}

    public static void main(String[] args) throws Exception {
        AbortProof broker = new AbortProof();
        inBackground(broker::accept);
        Map<String, Object> settings =
            Map.of("bootstrap.servers", "127.0.0.1:" + broker.listener.getLocalPort(), "transactional.id", "id");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            CountDownLatch failed = new CountDownLatch(1);
            producer.send(new ProducerRecord<>("t", "first"), (written, error) -> {
                failed.countDown();
                // A busy machine has the same effect.
                LockSupport.parkNanos(300_000_000);
            });
            failed.await();
            Thread.sleep(System.getenv("PROOF_CONTROL") == null ? Long.parseLong(args[0]) : 1000);
            producer.abortTransaction();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("t", "second")).get();
            producer.commitTransaction();
        }
        System.out.println("first is aborted, second is committed; the partition has " + broker.log);
    }

    private interface Task {
        void run() throws IOException;
    }

    private static void inBackground(Task task) {
        Thread thread = new Thread(() -> {
            try {
                task.run();
            } catch (IOException ended) {
                // The client has closed its connection.
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    private void accept() throws IOException {
        while (true) {
            Socket client = listener.accept();
            inBackground(() -> serve(client));
        }
    }

    private void serve(Socket client) throws IOException {
        DataInputStream in = new DataInputStream(client.getInputStream());
        DataOutputStream out = new DataOutputStream(client.getOutputStream());
        while (true) {
            ByteBuffer request = ByteBuffer.wrap(in.readNBytes(in.readInt()));
            short api = request.getShort();
            short version = request.getShort();
            ByteBuffer response = ByteBuffer.allocate(256).putInt(request.getInt());
            answer(api, version, request, response);
            out.writeInt(response.position());
            out.write(response.array(), 0, response.position());
        }
    }

    private synchronized void answer(short api, short version, ByteBuffer request, ByteBuffer out) {
        final short none = 0, nothing = -1;
        switch (api) {
            case API_VERSIONS -> {
                out.putShort((short) (version > 0 ? 35 : 0)).putInt(VERSIONS.size());
                VERSIONS.forEach((key, only) -> out.putShort(key).putShort(only.shortValue()).putShort(only.shortValue()));
            }
            case METADATA -> {
                node(out.putInt(0).putInt(1)).putShort(nothing).putShort(nothing).putInt(1);
                text(out.putInt(1).putShort(none), "t").put((byte) 0);
                out.putInt(1).putShort(none).putInt(0).putInt(1).putInt(1).putInt(1).putInt(1).putInt(1);
            }
            case FIND_COORDINATOR -> node(out.putInt(0).putShort(none).putShort(nothing));
            case INIT_PRODUCER_ID -> out.put((byte) 0).putInt(0).putShort(none).putLong(1).putShort(epoch++).put((byte) 0);
            case ADD_PARTITIONS -> partition(out.putInt(0)).putShort(none);
            case END_TXN -> out.putInt(0).putShort(none);
            case PRODUCE -> {
                short code = log.isEmpty() ? nothing : none;
                append(request);
                partition(out).putShort(code).putLong(log.size() - 1).putLong(-1).putInt(0);
            }
            default -> throw new IllegalStateException("unexpected API " + api);
        }
    }

    /** Like Kafka, drops a batch that repeats the last producer id, epoch and sequence. */
    private void append(ByteBuffer request) {
        // The client id and the transactional id.
        for (int text = 0; text < 2; text++) {
            short length = request.getShort();
            request.position(request.position() + length);
        }
        byte[] batch = Arrays.copyOfRange(request.array(), request.position() + 25, request.limit());
        byte[] sequence = Arrays.copyOfRange(batch, 43, 57);
        if (!Arrays.equals(sequence, lastSequence)) {
            // The only record has six bytes before its value, and the count of its headers after it.
            log.add(new String(batch, 67, batch.length - 68, StandardCharsets.UTF_8));
        }
        lastSequence = sequence;
    }

    private ByteBuffer node(ByteBuffer out) {
        return text(out.putInt(1), "127.0.0.1").putInt(listener.getLocalPort());
    }

    private static ByteBuffer partition(ByteBuffer out) {
        return text(out.putInt(1), "t").putInt(1).putInt(0);
    }

    private static ByteBuffer text(ByteBuffer out, String text) {
        return out.putShort((short) text.length()).put(text.getBytes(StandardCharsets.UTF_8));
    }
}
