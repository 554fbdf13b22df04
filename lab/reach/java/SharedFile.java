import java.io.*;
import java.nio.*;
import java.nio.channels.FileChannel;
import java.nio.file.*;

/** Memory that the measured JVMs share with the tool. */
final class SharedFile {
    /** Maps the file that a system property names. */
    static ByteBuffer map(String property) {
        Path path = Path.of(System.getProperty(property));
        try (FileChannel file = FileChannel.open(path, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            return file.map(FileChannel.MapMode.READ_WRITE, 0, file.size()).order(ByteOrder.nativeOrder());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
