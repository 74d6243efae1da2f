import com.google.protobuf.ByteString;
import io.quorum.client.Producer;
import io.quorum.client.QuorumClient;
import io.quorum.client.Writer;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.LongStream;

/**
 * The Java library in the run {@code clients} of ./dev bench. It has the arguments and the output of
 * client_load.go, and its client "producer". The client "bulk" of the run {@code far}
 * writes large values through its one address, and has the size of a batch as a further argument.
 */
final class ClientLoad {
  private static volatile boolean begun;
  private static volatile boolean over;

  private ClientLoad() {}

  public static void main(String[] words) throws InterruptedException, IOException {
    Thread.setDefaultUncaughtExceptionHandler(
        (thread, error) -> {
          System.err.println(error);
          System.exit(1);
        });
    int count = Integer.parseInt(words[3]);
    var writers = new ArrayList<Writer>();
    boolean bulk = words[2].equals("bulk");
    var builder = QuorumClient.builder(words[0]);
    if (bulk) {
      builder.direct(true).batchBytes(Integer.parseInt(words[6]));
    }
    Producer producer = builder.connect().producer(words[1]);
    for (int i = 0; i < count; i++) {
      writers.add(producer.partition(i % producer.partitions()));
    }
    measure(writers, bulk ? 50_000 : 256, millis(words[4]), millis(words[5]));
    // The benchmark reads the costs of this process after "end", so the process must still exist.
    System.in.read();
  }

  private static long millis(String seconds) {
    return Math.round(1000 * Double.parseDouble(seconds));
  }

  private static void measure(List<Writer> writers, int valueBytes, long warmupMs, long lengthMs)
      throws InterruptedException {
    // The keys are those of workload.h.
    List<String> keys = IntStream.range(0, 10_000).mapToObj("k%07d"::formatted).toList();
    var value = new byte[valueBytes];
    new Random().nextBytes(value);
    var loops = new ArrayList<Loop>();
    for (Writer writer : writers) {
      loops.add(new Loop(writer, keys, ByteString.copyFrom(value), loops.size(), writers.size()));
    }
    loops.forEach(Thread::start);
    Thread.sleep(warmupMs);
    long began = System.nanoTime();
    begun = true;
    System.out.println("begin");
    Thread.sleep(lengthMs);
    over = true;
    double seconds = (System.nanoTime() - began) / 1e9;
    System.out.println("end");
    long longest = 0;
    for (Loop loop : loops) {
      loop.join();
      longest = Math.max(longest, loop.last);
    }
    long[] all = loops.stream().flatMapToLong(loop -> loop.nanos.build()).sorted().toArray();
    if (all.length == 0) {
      throw new IllegalStateException("no put has ended in time");
    }
    int top = all.length - 1;
    System.out.printf(
        "{\"seconds\": %s, \"calls\": %s, \"records\": %2$s, \"errors\": 0, \"p50_ms\": %s,"
            + " \"p99_ms\": %s, \"max_ms\": %s}%n",
        seconds,
        all.length,
        all[top / 2] / 1e6,
        all[(int) (top * 0.99)] / 1e6,
        Math.max(longest, all[top]) / 1e6);
  }

  /** Times the puts that end in the measured part. The last one ends after it. */
  private static final class Loop extends Thread {
    private final Writer writer;
    private final List<String> keys;
    private final ByteString value;
    private final int first;
    private final int step;
    private final LongStream.Builder nanos = LongStream.builder();
    private long last;

    Loop(Writer writer, List<String> keys, ByteString value, int first, int step) {
      this.writer = writer;
      this.keys = keys;
      this.value = value;
      this.first = first;
      this.step = step;
    }

    @Override
    public void run() {
      for (int n = first; !over; n = (n + step) % keys.size()) {
        long began = System.nanoTime();
        writer.put(keys.get(n), value);
        last = System.nanoTime() - began;
        if (begun && !over) {
          nanos.add(last);
        }
      }
    }
  }
}
