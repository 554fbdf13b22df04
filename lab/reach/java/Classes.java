import java.io.IOException;
import java.nio.file.*;
import java.util.*;
import java.util.zip.*;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassWriter;
import org.objectweb.asm.tree.ClassNode;

/** The classes that some source files of Apache Kafka were compiled to. */
final class Classes {
    /** Sorted by name, so that a condition has the same number in every run. */
    private final Map<String, byte[]> selected = new TreeMap<>();
    private final Map<String, String> superclasses = new HashMap<>();

    /** Takes a folder of jars, and names of source files with commas between them. */
    Classes(String folder, String sources) throws IOException {
        List<String> names = List.of(sources.split(","));
        try (DirectoryStream<Path> jars = Files.newDirectoryStream(Path.of(folder), "kafka*.jar")) {
            for (Path jar : jars) {
                read(jar, names);
            }
        }
        Set<String> missing = new TreeSet<>(names);
        nodes().forEach(node -> missing.remove(stem(node.sourceFile)));
        if (!missing.isEmpty()) {
            throw new IllegalArgumentException("the jars have no class from " + missing);
        }
    }

    Map<String, byte[]> bytes() {
        return selected;
    }

    List<ClassNode> nodes() {
        return selected.values().stream().map(bytes -> parse(bytes, 0)).toList();
    }

    boolean isApiException(String name) {
        return name != null && (name.endsWith("/errors/ApiException") || isApiException(superclasses.get(name)));
    }

    static String stem(String sourceFile) {
        return sourceFile == null ? "" : sourceFile.split("[.]")[0];
    }

    private void read(Path jar, List<String> names) throws IOException {
        try (ZipFile zip = new ZipFile(jar.toFile())) {
            for (ZipEntry entry : Collections.list(zip.entries())) {
                if (!entry.getName().endsWith(".class") || entry.getName().matches(".*/(shaded|message|generated)/.*")) {
                    continue;
                }
                byte[] bytes = zip.getInputStream(entry).readAllBytes();
                ClassNode node = parse(bytes, ClassReader.SKIP_CODE);
                superclasses.put(node.name, node.superName);
                if (names.contains(stem(node.sourceFile))) {
                    selected.put(node.name, bytes);
                }
            }
        }
    }

    static void write(ClassNode type, String folder) throws IOException {
        ClassWriter writer = new ClassWriter(ClassWriter.COMPUTE_MAXS);
        type.accept(writer);
        Path file = Path.of(folder, type.name + ".class");
        Files.createDirectories(file.getParent());
        Files.write(file, writer.toByteArray());
    }

    static ClassNode parse(byte[] bytes, int flags) {
        ClassNode node = new ClassNode();
        new ClassReader(bytes).accept(node, flags);
        return node;
    }
}
