// A message broker that crashes on request. Usage: Broker BUG NUMBER DIRECTORY THREAD FORMAT
import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import java.util.logging.*;

public class Broker {
    final Map<Integer, Long> offsets = new HashMap<>();
    final List<Long> segments = new ArrayList<>();

    long ack(int id) { return offsets.get(id) + 1; }
    long lag(int id) { return segments.size() - offsets.get(id); }
    long segment(int n) { return segments.get(n); }
    void expire(int n) { segments.remove(n); }
    long readHeader(DataInputStream in) throws IOException { return in.readLong(); }
    long readFooter(DataInputStream in) throws IOException { return in.readLong(); }

    void serve(String bug, int n, String dir) {
        try (var in = new DataInputStream(new ByteArrayInputStream(new byte[n % 8]))) {
            switch (bug) {
                case "ack" -> ack(n);
                case "lag" -> lag(n);
                case "segment" -> segment(n);
                case "expire" -> expire(n);
                case "header" -> readHeader(in);
                case "footer" -> readFooter(in);
                default -> Files.readAllBytes(Path.of(dir, n + ".meta"));
            }
        } catch (IOException e) {
            throw new IllegalStateException("cannot recover partition " + n, new UncheckedIOException(e));
        }
    }

    public static void main(String[] args) {
        Logger log = Logger.getLogger("broker");
        log.log(Level.WARNING, "n2 is unreachable", new java.net.ConnectException("Connection refused"));
        Runnable task = () -> new Broker().serve(args[0], Integer.parseInt(args[1]), args[2]);
        if (args[3].equals("worker")) {
            CompletableFuture.runAsync(task).join();
        } else if (args[4].equals("plain")) {
            task.run();
        } else {
            try {
                task.run();
            } catch (RuntimeException e) {
                log.log(Level.SEVERE, "shutting down", e);
                System.exit(1);
            }
        }
    }
}
