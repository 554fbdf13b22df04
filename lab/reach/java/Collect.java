import java.io.*;
import java.nio.ByteBuffer;
import java.nio.file.*;
import org.jacoco.core.data.*;

/** `Collect FOLDER FILE` saves the probes in a folder of {@link Instrument} in JaCoCo's format. */
public final class Collect {
    public static void main(String[] arguments) throws IOException {
        ByteBuffer marks = ByteBuffer.wrap(Files.readAllBytes(Path.of(arguments[0], "probes")));
        try (InputStream layout = Files.newInputStream(Path.of(arguments[0], "layout.exec"));
             OutputStream dump = Files.newOutputStream(Path.of(arguments[1]))) {
            ExecutionDataWriter writer = new ExecutionDataWriter(dump);
            ExecutionDataReader reader = new ExecutionDataReader(layout);
            reader.setExecutionDataVisitor(type -> {
                boolean[] probes = type.getProbes();
                for (int index = 0; index < probes.length; index++) {
                    probes[index] = marks.get() != 0;
                }
                writer.visitClassExecution(type);
            });
            reader.read();
        }
    }
}
