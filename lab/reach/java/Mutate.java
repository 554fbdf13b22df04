import static org.objectweb.asm.Opcodes.*;

import java.io.IOException;
import org.objectweb.asm.tree.*;

/**
 * `Mutate JARS SOURCES FOLDER` writes copies of the classes in which {@link Switch} decides each conditional jump.
 * It prints a row `NUMBER SOURCE LINE METHOD` for each of these conditions. The first number is 1.
 */
public final class Mutate {
    private static int conditions;

    public static void main(String[] arguments) throws IOException {
        for (ClassNode type : new Classes(arguments[0], arguments[1]).nodes()) {
            for (MethodNode method : type.methods) {
                if (!method.name.matches("<init>|<clinit>|equals|hashCode|toString")) {
                    rewrite(type.sourceFile, method);
                }
            }
            Classes.write(type, arguments[2]);
        }
    }

    private static void rewrite(String sourceFile, MethodNode method) {
        int line = 0;
        for (AbstractInsnNode instruction : method.instructions.toArray()) {
            if (instruction instanceof LineNumberNode number) {
                line = number.line;
            } else if (instruction instanceof JumpInsnNode jump && isMutable(sourceFile, jump)) {
                conditions++;
                method.instructions.insertBefore(jump, switchCall(jump.getOpcode(), conditions));
                jump.setOpcode(IFNE);
                System.out.printf("%s %s %s %s%n", conditions, Classes.stem(sourceFile), line, method.name);
            }
        }
    }

    private static boolean isMutable(String sourceFile, JumpInsnNode jump) {
        boolean isLoggingOrLoop =
            jump.getPrevious() instanceof MethodInsnNode call && call.name.matches("is(Trace|Debug|Info)Enabled|hasNext");
        // Scala's compiler adds a null check to each `==` and each pattern.
        boolean isScalaNullCheck = isNullCheck(jump.getOpcode()) && sourceFile.endsWith(".scala");
        return jump.getOpcode() != GOTO && !isLoggingOrLoop && !isScalaNullCheck;
    }

    private static boolean isNullCheck(int opcode) {
        return opcode == IFNULL || opcode == IFNONNULL;
    }

    /** Returns code that takes the operands of a jump from the stack, and leaves whether to jump. */
    private static InsnList switchCall(int opcode, int condition) {
        InsnList code = new InsnList();
        // A jump with one operand compares it with null or zero.
        if (isNullCheck(opcode)) {
            code.add(new InsnNode(ACONST_NULL));
        } else if (opcode <= IFLE) {
            code.add(new InsnNode(ICONST_0));
        }
        code.add(new LdcInsnNode(opcode));
        code.add(new LdcInsnNode(condition));
        boolean hasObjects = isNullCheck(opcode) || opcode == IF_ACMPEQ || opcode == IF_ACMPNE;
        String descriptor = hasObjects ? "(Ljava/lang/Object;Ljava/lang/Object;II)Z" : "(IIII)Z";
        code.add(new MethodInsnNode(INVOKESTATIC, "Switch", "jumps", descriptor));
        return code;
    }
}
