// Builds unusual record batches, and prints what the consumer of kafka-clients reads from each. From this folder:
//   java -cp '../../../target/peers/apache-kafka/4.4.0/jars/*' Batches.java > kafka-clients.txt
// Each line has a name, the bytes in hex, and `rejected` or OFFSET:TIMESTAMP:VALUE for each record.

import com.github.luben.zstd.Zstd;
import com.github.luben.zstd.ZstdCompressCtx;
import java.io.*;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.zip.*;
import net.jpountz.lz4.LZ4Factory;
import net.jpountz.xxhash.XXHashFactory;
import org.apache.kafka.common.compress.Lz4BlockOutputStream;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.xerial.snappy.*;

public class Batches {
    static final int NONE = 0, GZIP = 1, SNAPPY = 2, LZ4 = 3, ZSTD = 4, LOG_APPEND_TIME = 8;
    static final byte[] A = hex("0e000000010261" + "00"), B = hex("0e000202010262" + "00"), AB = join(A, B);

    public static void main(String[] args) throws Exception {
        byte[] zstd = Zstd.compress(AB), checked = new ZstdCompressCtx().setChecksum(true).compress(AB);
        byte[] skippable = hex("502a4d18020000000102");
        print("zstd", batch(ZSTD, 2, zstd));
        print("zstd-two-frames", batch(ZSTD, 2, join(Zstd.compress(A), Zstd.compress(B))));
        print("zstd-empty-frame-between", batch(ZSTD, 2, join(Zstd.compress(A), Zstd.compress(new byte[0]), Zstd.compress(B))));
        print("zstd-skippable-frames", batch(ZSTD, 2, join(skippable, zstd, skippable)));
        print("zstd-checksum", batch(ZSTD, 2, checked));
        print("zstd-wrong-checksum", batch(ZSTD, 2, flip(checked, -1)));
        print("zstd-wrong-content-size", batch(ZSTD, 2, flip(zstd, 5)));
        // One raw block with both records, behind each frame header.
        for (String header : new String[] {
            "reserved-bit 2810", "unused-bit 3010", "content-size-0 2000", "long-content-size-0 800000000000", "no-content-size 0000",
            "dictionary-0 210010", "dictionary-1 210110", "window-of-64-mib 0080", "window-of-256-mib 0090",
        }) {
            print("zstd-" + header.split(" ")[0], batch(ZSTD, 2, join(hex("28b52ffd" + header.split(" ")[1] + "810000"), AB)));
        }
        print("zstd-truncated", batch(ZSTD, 2, cut(checked, 2)));
        print("zstd-trailing-bytes", batch(ZSTD, 2, join(zstd, new byte[8])));

        print("snappy", batch(SNAPPY, 2, xerial(AB)));
        print("snappy-raw-block", batch(SNAPPY, 2, Snappy.compress(AB)));
        print("snappy-two-streams", batch(SNAPPY, 2, join(xerial(A), xerial(B))));
        print("snappy-stream-version-0", batch(SNAPPY, 2, flip(xerial(AB), 11)));
        print("snappy-stream-version-little-endian", batch(SNAPPY, 2, flip(flip(xerial(AB), 11), 8)));
        print("snappy-truncated", batch(SNAPPY, 2, cut(xerial(AB), 1)));
        print("snappy-three-trailing-bytes", batch(SNAPPY, 2, join(xerial(AB), new byte[3])));
        print("snappy-block-claims-a-gigabyte", batch(SNAPPY, 2, hex("80808080040061")));

        print("gzip", batch(GZIP, 2, gzip(AB)));
        print("gzip-two-members", batch(GZIP, 2, join(gzip(A), gzip(B))));
        print("gzip-trailing-bytes", batch(GZIP, 2, join(gzip(AB), new byte[30])));
        print("gzip-wrong-checksum", batch(GZIP, 2, flip(gzip(AB), -5)));
        print("gzip-truncated", batch(GZIP, 2, cut(gzip(AB), 3)));

        byte[] block = lz4Block(AB), end = new byte[4];
        print("lz4", batch(LZ4, 2, lz4(AB, false)));
        print("lz4-old-header-checksum", batch(LZ4, 2, lz4(AB, true)));
        print("lz4-two-blocks", batch(LZ4, 2, join(lz4Header("6040"), lz4Block(A), lz4Block(B), end)));
        print("lz4-linked-blocks", batch(LZ4, 2, join(lz4Header("4040"), block, end)));
        print("lz4-two-frames", batch(LZ4, 2, join(lz4(A, false), lz4(B, false))));
        print("lz4-trailing-bytes", batch(LZ4, 2, join(lz4(AB, false), new byte[9])));
        print("lz4-no-end-mark", batch(LZ4, 2, join(lz4Header("6040"), block)));
        print("lz4-wrong-content-size", batch(LZ4, 2, join(lz4Header("68400100000000000000"), block, end)));
        print("lz4-wrong-content-checksum", batch(LZ4, 2, join(lz4Header("6440"), block, end, new byte[4])));
        print("lz4-missing-content-checksum", batch(LZ4, 2, join(lz4Header("6440"), block, end)));
        byte[] sum = little(xxh32(Arrays.copyOfRange(block, 4, block.length)));
        print("lz4-block-checksum", batch(LZ4, 2, join(lz4Header("7040"), block, sum, end)));
        print("lz4-wrong-block-checksum", batch(LZ4, 2, join(lz4Header("7040"), block, flip(sum, 0), end)));
        print("lz4-blocks-of-4-mib", batch(LZ4, 2, join(lz4Header("6070"), block, end)));
        print("lz4-block-size-3", batch(LZ4, 2, join(lz4Header("6030"), block, end)));
        print("lz4-reserved-flag", batch(LZ4, 2, join(lz4Header("6240"), block, end)));
        print("lz4-reserved-size-bit", batch(LZ4, 2, join(lz4Header("60c0"), block, end)));
        print("lz4-version-2", batch(LZ4, 2, join(lz4Header("a040"), block, end)));
        print("lz4-legacy-frame", batch(LZ4, 2, join(hex("02214c18"), block)));

        for (int codec = NONE; codec <= ZSTD; codec++) print("no-records-codec-" + codec, batch(codec, 0, new byte[0]));
        print("log-append-time", batch(LOG_APPEND_TIME, 2, AB));
        print("null-header-key", batch(NONE, 1, hex("12000000010261020101")));
        print("offset-delta-of-5-bytes", batch(NONE, 1, hex("160000808080800001026100")));
        print("offset-delta-of-6-bytes", batch(NONE, 1, hex("18000080808080800001026100")));

        for (int magic = 0; magic <= 1; magic++) {
            String name = "magic-" + magic + "-";
            byte[] inner = join(message(magic, 0, NONE, 5, "a".getBytes()), message(magic, 1, NONE, 6, "b".getBytes()));
            print(name + "plain", inner);
            print(name + "gzip", message(magic, 11, GZIP, 9, gzip(inner)));
            print(name + "snappy", message(magic, 11, SNAPPY, 9, xerial(inner)));
            print(name + "lz4", message(magic, 11, LZ4, 9, lz4(inner, false)));
            print(name + "lz4-old-header-checksum", message(magic, 11, LZ4, 9, lz4(inner, true)));
            print(name + "zstd", message(magic, 11, ZSTD, 9, Zstd.compress(inner)));
            print(name + "log-append-time", message(magic, 11, GZIP | LOG_APPEND_TIME, 9, gzip(inner)));
            print(name + "inner-log-append-time", message(magic, 11, GZIP, 9, gzip(message(magic, 0, LOG_APPEND_TIME, 5, "a".getBytes()))));
            print(name + "wrapper-offset-0", message(magic, 0, GZIP, 9, gzip(inner)));
            print(name + "wrapper-offset-too-low", message(magic, 2, GZIP, 9, gzip(message(magic, 3, NONE, 5, "a".getBytes()))));
            print(name + "inside-another-magic", message(1 - magic, 11, GZIP, 9, gzip(inner)));
            print(name + "around-a-batch", message(magic, 11, GZIP, 9, gzip(batch(NONE, 2, AB))));
            print(name + "empty-wrapper", message(magic, 11, GZIP, 9, gzip(new byte[0])));
            print(name + "nested", message(magic, 11, GZIP, 9, gzip(message(magic, 1, GZIP, 9, gzip(inner)))));
            print(name + "wrong-inner-crc", message(magic, 11, GZIP, 9, gzip(flip(inner, 12))));
        }
    }

    /** Reads as the consumer does with check.crcs=true. */
    static void print(String name, byte[] bytes) {
        StringBuilder read = new StringBuilder();
        try {
            for (var batch : MemoryRecords.readableRecords(ByteBuffer.wrap(bytes)).batches()) {
                batch.ensureValid();
                for (var record : batch) {
                    record.ensureValid();
                    read.append(" " + record.offset() + ":" + record.timestamp() + ":" + (char) record.value().get());
                }
            }
        } catch (RuntimeException | SnappyError | OutOfMemoryError rejected) {
            read = new StringBuilder(" rejected");
        }
        System.out.println(name + " " + HexFormat.of().formatHex(bytes) + read);
    }

    static byte[] batch(int attributes, int count, byte[] records) {
        byte[] rest = join(ByteBuffer.allocate(40).putShort((short) attributes).putInt(1).putLong(1000).putLong(2000)
            .putLong(-1).putShort((short) -1).putInt(-1).putInt(count).array(), records);
        CRC32C crc = new CRC32C();
        crc.update(rest);
        return join(ByteBuffer.allocate(21).putLong(10).putInt(rest.length + 9).putInt(0).put((byte) 2).putInt((int) crc.getValue()).array(), rest);
    }

    static byte[] message(int magic, long offset, int attributes, long time, byte[] value) {
        ByteBuffer rest = ByteBuffer.allocate(10 + 8 * magic + value.length).put((byte) magic).put((byte) attributes);
        if (magic == 1) rest.putLong(time);
        CRC32 crc = new CRC32();
        crc.update(rest.putInt(-1).putInt(value.length).put(value).array());
        return join(ByteBuffer.allocate(16).putLong(offset).putInt(rest.capacity() + 4).putInt((int) crc.getValue()).array(), rest.array());
    }

    interface Wrap { OutputStream around(OutputStream out) throws IOException; }

    static byte[] through(Wrap wrap, byte[] bytes) throws IOException {
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        try (OutputStream out = wrap.around(all)) { out.write(bytes); }
        return all.toByteArray();
    }

    static byte[] gzip(byte[] bytes) throws IOException { return through(GZIPOutputStream::new, bytes); }
    static byte[] xerial(byte[] bytes) throws IOException { return through(SnappyOutputStream::new, bytes); }
    static byte[] lz4(byte[] bytes, boolean old) throws IOException { return through(out -> new Lz4BlockOutputStream(out, 9, old), bytes); }
    static int xxh32(byte[] bytes) { return XXHashFactory.safeInstance().hash32().hash(bytes, 0, bytes.length, 0); }
    static byte[] lz4Header(String flags) { return join(hex("04224d18" + flags), new byte[] {(byte) (xxh32(hex(flags)) >> 8)}); }
    static byte[] little(int number) { return ByteBuffer.allocate(4).putInt(Integer.reverseBytes(number)).array(); }
    static byte[] hex(String text) { return HexFormat.of().parseHex(text); }
    static byte[] cut(byte[] bytes, int count) { return Arrays.copyOf(bytes, bytes.length - count); }

    static byte[] lz4Block(byte[] bytes) {
        byte[] block = LZ4Factory.safeInstance().fastCompressor().compress(bytes);
        return join(little(block.length), block);
    }

    /** Flips the lowest bit of a byte. A negative index counts from the end. */
    static byte[] flip(byte[] bytes, int index) {
        byte[] copy = bytes.clone();
        copy[Math.floorMod(index, copy.length)] ^= 1;
        return copy;
    }

    static byte[] join(byte[]... parts) {
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        for (byte[] part : parts) all.writeBytes(part);
        return all.toByteArray();
    }
}
