import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntUnaryOperator;
import java.util.stream.Stream;

/** Counts the records of one job of tests/bench/driver/jobs.py, as peers/go/loop/jobs.go does. */
final class Job {
  private static final ExecutorService CALLERS =
      Executors.newCachedThreadPool(
          work -> {
            var thread = new Thread(work);
            thread.setDaemon(true);
            return thread;
          });

  final int count;
  final AtomicLong longestNanos = new AtomicLong();
  private final long began = System.nanoTime();
  private long records;
  private long firstRecords;
  private long first = began;
  private long last;

  Job(int count) {
    this.count = count;
  }

  /** Returns the values that are sent in turn, because a new one would cost as much as its send. */
  static List<byte[]> values(int bytes) {
    var random = new Random();
    return Stream.generate(() -> new byte[bytes]).peek(random::nextBytes).limit(1000).toList();
  }

  synchronized void add(int more) {
    records += more;
  }

  /** Counts a batch of a backlog, and says whether that had the last record. */
  synchronized boolean read(int batch) {
    last = System.nanoTime();
    if (records == 0) {
      first = last;
      firstRecords = batch;
    }
    records += batch;
    return records >= count;
  }

  /** A call gets its number, and returns its records. */
  void calls(int callers, IntUnaryOperator call) throws InterruptedException, ExecutionException {
    var next = new AtomicInteger();
    Callable<Integer> caller =
        () -> {
          int own = 0;
          for (int number; (number = next.getAndIncrement()) < count; ) {
            own += call.applyAsInt(number);
          }
          return own;
        };
    for (Future<Integer> ended : CALLERS.invokeAll(Collections.nCopies(callers, caller))) {
      add(ended.get());
    }
  }

  synchronized String result() {
    double seconds = (System.nanoTime() - began) / 1e9;
    boolean isBacklog = firstRecords > 0 && records > firstRecords;
    return String.format(
        Locale.ROOT,
        "{\"records\":%d,\"seconds\":%f,\"records_per_second\":%f,\"longest_ms\":%d}",
        records,
        seconds,
        isBacklog ? (records - firstRecords) * 1e9 / (last - first) : records / seconds,
        longestNanos.get() / 1_000_000);
  }
}
