package conformance;

import java.io.*;
import java.net.Socket;
import java.nio.ByteBuffer;
import org.apache.kafka.common.protocol.ApiKeys;

/** Single requests of version 1 on a plain socket. A client would start threads, which Kafka's tests count as leaks. */
final class Wire {
    private static final int HEADER_BYTES = 10;

    static ByteBuffer body() {
        return ByteBuffer.allocate(1024);
    }

    /** Sends what has been put into `body`, and returns the response. */
    static ByteBuffer ask(Socket socket, ApiKeys api, ByteBuffer body) throws IOException {
        DataOutputStream out = new DataOutputStream(new BufferedOutputStream(socket.getOutputStream()));
        out.writeInt(HEADER_BYTES + body.position());
        out.writeShort(api.id);
        out.writeShort(1); // version
        out.writeInt(0); // correlation id
        out.writeUTF(""); // client id
        out.write(body.array(), 0, body.position());
        out.flush();

        DataInputStream in = new DataInputStream(socket.getInputStream());
        return ByteBuffer.wrap(in.readNBytes(in.readInt()));
    }
}
