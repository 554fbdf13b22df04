// The compiler inlines these constants, so Apache Kafka does not need ASM.
import static org.objectweb.asm.Opcodes.*;

import java.nio.IntBuffer;

/** Runs inside Apache Kafka, and decides the jumps that {@link Mutate} rewrote. switch.py describes the shared file. */
public final class Switch {
    private static final IntBuffer SHARED = SharedFile.map("reach.switch").asIntBuffer();
    private static final int CONDITION_INDEX = 0;
    private static final int MODE_INDEX = 1;
    private static final int NEVER = 0;
    private static final int ALWAYS = 1;

    public static boolean jumps(int left, int right, int opcode, int condition) {
        return decide(condition, switch (opcode) {
            case IFEQ, IF_ICMPEQ -> left == right;
            case IFNE, IF_ICMPNE -> left != right;
            case IFLT, IF_ICMPLT -> left < right;
            case IFGE, IF_ICMPGE -> left >= right;
            case IFGT, IF_ICMPGT -> left > right;
            case IFLE, IF_ICMPLE -> left <= right;
            default -> throw new AssertionError("opcode " + opcode + " does not compare integers");
        });
    }

    public static boolean jumps(Object left, Object right, int opcode, int condition) {
        return decide(condition, opcode == IFNULL || opcode == IF_ACMPEQ ? left == right : left != right);
    }

    private static boolean decide(int condition, boolean jumps) {
        // Threads may lose a count. A lock would change the timing of the code under test.
        int counter = 2 * condition + (jumps ? 1 : 0);
        SHARED.put(counter, SHARED.get(counter) + 1);
        if (SHARED.get(CONDITION_INDEX) != condition) {
            return jumps;
        }
        return switch (SHARED.get(MODE_INDEX)) {
            case NEVER -> false;
            case ALWAYS -> true;
            default -> !jumps;
        };
    }
}
