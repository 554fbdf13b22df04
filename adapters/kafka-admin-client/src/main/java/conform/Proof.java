package conform;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.Properties;
import java.util.Random;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.config.ConfigResource;

/** Reproduces a fault without the suite: random responses can permanently break an AdminClient. */
public final class Proof {
    public static void main(String[] args) throws Exception {
        ServerSocket broker = new ServerSocket(0, 8, InetAddress.getLoopbackAddress());
        Thread answering = new Thread(() -> answer(broker));
        answering.setDaemon(true);
        // In the control, the broker stays silent.
        if (System.getenv("PROOF_CONTROL") == null) {
            answering.start();
        }
        Properties settings = new Properties();
        settings.put("bootstrap.servers", "127.0.0.1:" + broker.getLocalPort());
        settings.put("request.timeout.ms", "2000");
        settings.put("default.api.timeout.ms", "2000");
        try (Admin admin = Admin.create(settings)) {
            for (int call = 1; call <= 2; call++) {
                try {
                    admin.describeConfigs(List.of(new ConfigResource(ConfigResource.Type.TOPIC, "t"))).all().get();
                } catch (ExecutionException failed) {
                    System.out.println("call " + call + ": " + failed.getCause());
                }
            }
        }
    }

    /** Answers every request with its correlation id and noise. */
    private static void answer(ServerSocket broker) {
        Random noise = new Random(1);
        while (true) {
            try (Socket client = broker.accept()) {
                DataInputStream in = new DataInputStream(client.getInputStream());
                DataOutputStream out = new DataOutputStream(client.getOutputStream());
                while (true) {
                    byte[] request = new byte[in.readInt()];
                    in.readFully(request);
                    byte[] body = new byte[noise.nextInt(64)];
                    noise.nextBytes(body);
                    out.writeInt(4 + body.length);
                    out.write(request, 4, 4);
                    out.write(body);
                }
            } catch (IOException ended) {
                // The client connects again, if it can.
            }
        }
    }
}
