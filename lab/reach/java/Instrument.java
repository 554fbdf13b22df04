import static org.objectweb.asm.Opcodes.*;

import java.io.*;
import java.nio.file.*;
import java.util.*;
import org.jacoco.core.data.*;
import org.jacoco.core.instr.Instrumenter;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.tree.*;

/**
 * `Instrument JARS SOURCES FOLDER` writes copies of the classes in which JaCoCo's probes call {@link Probes}.
 * The folder also gets `probes`, with a byte for each probe, and `layout.exec`, which lists the classes in the same order.
 */
public final class Instrument {
    private static final Map<String, ExecutionData> LAYOUT = new LinkedHashMap<>();

    public static void main(String[] arguments) throws IOException {
        Instrumenter instrumenter = new Instrumenter(Instrument::declareProbes);
        for (Map.Entry<String, byte[]> entry : new Classes(arguments[0], arguments[1]).bytes().entrySet()) {
            int first = probeCount();
            ClassNode type = Classes.parse(instrumenter.instrument(entry.getValue(), entry.getKey()), 0);
            type.methods.forEach(method -> redirectProbes(method.instructions, first));
            Classes.write(type, arguments[2]);
        }
        Files.write(Path.of(arguments[2], "probes"), new byte[probeCount()]);
        try (OutputStream file = Files.newOutputStream(Path.of(arguments[2], "layout.exec"))) {
            LAYOUT.values().forEach(new ExecutionDataWriter(file)::visitClassExecution);
        }
    }

    private static int probeCount() {
        return LAYOUT.values().stream().mapToInt(type -> type.getProbes().length).sum();
    }

    /** Writes the code that gives a class its array of probes, which stays unused. Returns the stack size of that code. */
    private static int declareProbes(long id, String name, int count, MethodVisitor code) {
        ExecutionData type = new ExecutionData(id, name, count);
        // JaCoCo does not save a class without hits.
        Arrays.fill(type.getProbes(), true);
        LAYOUT.put(name, type);
        // An empty array makes a probe that was not redirected throw, instead of going uncounted.
        code.visitInsn(ICONST_0);
        code.visitIntInsn(NEWARRAY, T_BOOLEAN);
        return 1;
    }

    /** Turns each `probes[index] = true` into `Probes.hit(probes, index, first)`. */
    private static void redirectProbes(InsnList code, int first) {
        // JaCoCo starts each method by storing the array in a variable of its own.
        int variable = -1;
        for (AbstractInsnNode instruction : code.toArray()) {
            if (instruction instanceof VarInsnNode store && store.getOpcode() == ASTORE && variable < 0) {
                variable = store.var;
            } else if (instruction instanceof VarInsnNode load && load.getOpcode() == ALOAD && load.var == variable) {
                AbstractInsnNode value = load.getNext().getNext();
                code.set(value.getNext(), new MethodInsnNode(INVOKESTATIC, "Probes", "hit", "([ZII)V"));
                code.set(value, new LdcInsnNode(first));
            }
        }
    }
}
