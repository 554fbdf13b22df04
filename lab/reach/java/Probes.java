import java.nio.ByteBuffer;

/** Runs inside the client, and marks the probes of {@link Instrument} in a shared file, where they outlive a killed JVM. */
public final class Probes {
    private static final ByteBuffer SHARED = SharedFile.map("reach.probes");

    public static void hit(boolean[] unused, int index, int first) {
        // Many processes share these bytes, so reading is cheaper than writing.
        if (SHARED.get(first + index) == 0) {
            SHARED.put(first + index, (byte) 1);
        }
    }
}
