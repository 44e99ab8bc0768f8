// Crashes with the bug in its first argument. See record.py for the others.
import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.logging.*;

public class Store {
    static Map<String, String> values = new HashMap<>();

    static DataInputStream empty() { return new DataInputStream(InputStream.nullInputStream()); }
    static void get(String key) { String value = values.get(key); value.length(); }
    static void evict(String key) { String value = values.remove(key); value.length(); }
    static void readHeader() throws IOException { empty().readInt(); }
    static void readEpoch() throws IOException {
        try (Closeable c = () -> { throw new IOException("close failed", new Error("busy")); }) { empty().readInt(); }
    }
    static void apply(String bug, String key, String n) {
        if (bug.equals("session")) throw new IllegalStateException("session " + UUID.randomUUID() + " has no owner");
        throw new IllegalStateException("revision " + n + " is too old for " + key);
    }
    static void split() { merge(); }
    static void merge() { split(); }

    static Void run(String[] a) throws IOException {
        switch (a[0]) {
            case "get" -> get(a[1]);
            case "evict" -> evict(a[1]);
            case "header" -> readHeader();
            case "epoch" -> readEpoch();
            case "recursion" -> split();
            default -> apply(a[0], a[1], a[2]);
        }
        return null;
    }

    public static void main(String[] a) throws Exception {
        if (a[4].equals("0")) run(a);
        FutureTask<Void> task = new FutureTask<>(() -> run(a));
        new Thread(task, a[1]).start();
        try {
            task.get();
        } catch (ExecutionException e) {
            if (a[4].equals("1")) throw new RuntimeException("Unable to run the server", e);
            Logger.getGlobal().log(Level.SEVERE, "Unexpected exception, exiting", e);
            System.exit(1);
        }
    }
}
