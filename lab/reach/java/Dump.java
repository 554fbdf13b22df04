import java.io.*;
import org.jacoco.core.tools.ExecDumpClient;

/** `Dump PORT FILE` saves what the JaCoCo agent at this loopback port has recorded so far. */
public final class Dump {
    public static void main(String[] arguments) throws IOException {
        new ExecDumpClient().dump("127.0.0.1", Integer.parseInt(arguments[0])).save(new File(arguments[1]), false);
    }
}
