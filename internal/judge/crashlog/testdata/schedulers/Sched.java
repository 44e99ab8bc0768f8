import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;

/** A job scheduler with deliberate bugs. Usage: Sched BUG NUMBER STYLE. */
public class Sched {
    static class Job {
        Job parent;
        int tries;
        void inherit() { tries = Objects.requireNonNull(parent).tries; }
    }

    final Map<Integer, Job> jobs = new HashMap<>();
    final List<Job> ready = new ArrayList<>();

    void retry(int id) { jobs.get(id).tries++; }
    void cancel(int id) { jobs.get(id).tries--; }
    Job next(int i) { return ready.get(i); }
    Job steal(int i) { return ready.remove(i / 2); }
    String weekday(List<String> fields) { return fields.get(4); }
    void load(Path p) throws IOException { Files.readAllBytes(p); }
    void lease(Path p) throws IOException { Files.getLastModifiedTime(p); }
    void commit(Path p) throws IOException { Files.move(p, p.resolveSibling("done")); }

    Void serve(String bug, int n) throws IOException {
        Path path = Paths.get("spool", n + ".job").toAbsolutePath();
        switch (bug) {
            case "retry": retry(n); break;
            case "cancel": cancel(n); break;
            case "inherit": new Job().inherit(); break;
            case "next": next(n); break;
            case "steal": steal(n); break;
            case "weekday": weekday(new ArrayList<>(Collections.nCopies(n % 4, "*"))); break;
            case "load": load(path); break;
            case "lease": lease(path); break;
            default: commit(path);
        }
        return null;
    }

    public static void main(String[] args) throws Exception {
        int n = Integer.parseInt(args[1]);
        System.out.println("INFO scheduling " + n + " jobs");
        Callable<Void> work = () -> new Sched().serve(args[0], n);
        if (args[2].equals("thread")) {
            FutureTask<Void> task = new FutureTask<>(work);
            new Thread(task).start();
            task.get();
        }
        try {
            work.call();
        } catch (Exception e) {
            StringWriter trace = new StringWriter();
            e.printStackTrace(new PrintWriter(trace));
            String quoted = trace.toString().replace("\"", "\\\"").replace("\n", "\\n").replace("\t", "\\t");
            switch (args[2]) {
                case "wrapped": throw new IllegalStateException("request " + n, new RuntimeException(e));
                case "color": System.err.print("\033[31mERROR\033[0m stopping\n" + trace); break;
                case "json":
                    System.err.println(
                        "{\"level\":\"ERROR\",\"message\":\"stopping\",\"stack_trace\":\"" + quoted + "\"}");
                    break;
                default: throw e;
            }
            System.exit(1);
        }
    }
}
