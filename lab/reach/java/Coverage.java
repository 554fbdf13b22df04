import java.io.*;
import java.util.*;
import org.jacoco.core.analysis.*;
import org.jacoco.core.tools.ExecFileLoader;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.tree.*;

/**
 * `Coverage JARS SOURCES DUMP` prints these rows:
 *
 * <pre>
 * file   SOURCE REACHED_LINES LINES REACHED_BRANCHES BRANCHES
 * error  SOURCE LINE METHOD ERROR IS_REACHED
 * method SOURCE LINE METHOD LINES               (only if it never ran)
 * </pre>
 */
public final class Coverage {
    public static void main(String[] arguments) throws IOException {
        Classes classes = new Classes(arguments[0], arguments[1]);
        CoverageBuilder coverage = analyze(classes, new File(arguments[2]));
        for (ISourceFileCoverage file : coverage.getSourceFiles()) {
            ICounter lines = file.getLineCounter();
            ICounter branches = file.getBranchCounter();
            System.out.printf("file %s %s %s %s %s%n", Classes.stem(file.getName()),
                lines.getCoveredCount(), lines.getTotalCount(), branches.getCoveredCount(), branches.getTotalCount());
        }
        Map<String, IMethodCoverage> methods = new HashMap<>();
        for (IClassCoverage type : coverage.getClasses()) {
            type.getMethods().forEach(method -> methods.put(type.getName() + method.getName() + method.getDesc(), method));
        }
        for (ClassNode type : classes.nodes()) {
            for (MethodNode method : type.methods) {
                // JaCoCo has no entry for most methods that the compiler added.
                IMethodCoverage measured = methods.get(type.name + method.name + method.desc);
                if (measured != null && !method.name.equals("<clinit>")) {
                    printMethod(classes, Classes.stem(type.sourceFile), method, measured);
                }
            }
        }
    }

    private static CoverageBuilder analyze(Classes classes, File dump) throws IOException {
        ExecFileLoader loader = new ExecFileLoader();
        loader.load(dump);
        CoverageBuilder coverage = new CoverageBuilder();
        Analyzer analyzer = new Analyzer(loader.getExecutionDataStore(), coverage);
        for (Map.Entry<String, byte[]> entry : classes.bytes().entrySet()) {
            analyzer.analyzeClass(entry.getValue(), entry.getKey());
        }
        return coverage;
    }

    private static void printMethod(Classes classes, String source, MethodNode method, IMethodCoverage measured) {
        ICounter lines = measured.getLineCounter();
        if (lines.getCoveredCount() == 0) {
            System.out.printf("method %s %s %s %s%n", source, measured.getFirstLine(), method.name, lines.getTotalCount());
        }
        int line = 0;
        for (AbstractInsnNode instruction : method.instructions) {
            if (instruction instanceof LineNumberNode number) {
                line = number.line;
            }
            String error = errorOf(classes, instruction);
            if (!error.equals("NONE")) {
                boolean isReached = measured.getLine(line).getInstructionCounter().getCoveredCount() > 0;
                System.out.printf("error %s %s %s %s %s%n", source, line, method.name, error, isReached);
            }
        }
    }

    /** Returns the error code that the instruction names, the ApiException that it creates, or NONE. */
    private static String errorOf(Classes classes, AbstractInsnNode instruction) {
        if (instruction instanceof FieldInsnNode field && field.owner.endsWith("/protocol/Errors")) {
            return field.name;
        }
        if (instruction instanceof TypeInsnNode type && type.getOpcode() == Opcodes.NEW && classes.isApiException(type.desc)) {
            return type.desc.substring(type.desc.lastIndexOf('/') + 1);
        }
        return "NONE";
    }
}
