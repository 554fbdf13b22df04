import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/** Your client goes here. */
class Client {
    static List<String> listGroups(String bootstrap, int timeoutMs) throws IOException {
        var address = URI.create("tcp://" + bootstrap.split(",")[0]);
        try (var socket = new Socket(address.getHost(), address.getPort())) {
            socket.setSoTimeout(timeoutMs);
            var in = new DataInputStream(socket.getInputStream());
            boolean supported = false;
            for (int left = call(socket, in, (byte) 18); left > 0; left--) {
                short key = in.readShort(), lowest = in.readShort();
                in.readShort();
                supported |= key == 16 && lowest == 0;
            }
            if (!supported) throw new UnsupportedOperationException("the broker lacks ListGroups version 0");
            var groups = new ArrayList<String>();
            for (int left = call(socket, in, (byte) 16); left > 0; left--) {
                groups.add(new String(in.readNBytes(in.readUnsignedShort()), StandardCharsets.UTF_8));
                in.skipNBytes(in.readUnsignedShort());
            }
            return groups;
        }
    }

    /** At version 0, both responses have an error code and then an array. Returns its length. */
    static int call(Socket socket, DataInputStream in, byte key) throws IOException {
        socket.getOutputStream().write(new byte[] {0, 0, 0, 10, 0, key, 0, 0, 0, 0, 0, key, -1, -1});
        in.skipNBytes(8);
        short code = in.readShort();
        if (code != 0) throw new IOException("the broker returned error " + code);
        return in.readInt();
    }
}
