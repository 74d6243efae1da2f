import java.util.Arrays;
import java.util.Locale;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;

/** Measures calls by the rules of tests/bench/closed_loop.h and tests/bench/open_loop.h. */
final class Loop {
  /** A rate of 0 means a closed loop. Times are in nanoseconds. */
  record Load(int outstanding, int records, int rate, long warmup, long length) {}

  /** Starts a call. Its end is reported once, on any thread, with null for success. */
  interface Call {
    void start(Consumer<Exception> done);
  }

  private static final int ERRORS_MAX = 100;

  private final LongSupplier now;
  private final LongConsumer sleep;
  private final Load load;
  private final Call call;
  private final Semaphore room;
  private volatile boolean measured;
  private volatile boolean over;
  private long[] latencies = new long[1 << 16];
  private int calls;
  private int errors;
  private String firstError = "";

  Loop(LongSupplier now, LongConsumer sleep, Load load, Call call) {
    this.now = now;
    this.sleep = sleep;
    this.load = load;
    this.call = call;
    this.room = new Semaphore(load.outstanding());
  }

  /** Announces "begin" and "end" around the measured part, and returns the result as JSON. */
  String run(Consumer<String> announce) {
    long elapsed = load.rate() == 0 ? closedLoop(announce) : openLoop(announce);
    Arrays.sort(latencies, 0, calls);
    return String.format(
        Locale.ROOT,
        "{\"seconds\":%f,\"calls\":%d,\"records\":%d,\"errors\":%d,\"first_error\":\"%s\","
            + "\"p50_ms\":%.3f,\"p99_ms\":%.3f,\"max_ms\":%.3f}",
        elapsed / 1e9, calls, (long) calls * load.records(), errors,
        firstError.replaceAll("[\"\\\\\\p{Cntrl}]", " "),
        percentile(0.5), percentile(0.99), percentile(1));
  }

  private long closedLoop(Consumer<String> announce) {
    room.drainPermits();
    for (int i = 0; i < load.outstanding(); i++) {
      next();
    }
    sleepUntil(now.getAsLong() + load.warmup());
    announce.accept("begin");
    long began = now.getAsLong();
    measured = true;
    sleepUntil(began + load.length());
    measured = false;
    long elapsed = now.getAsLong() - began;
    over = true;
    announce.accept("end");
    room.acquireUninterruptibly(load.outstanding());
    return elapsed;
  }

  // The next call starts in the callback of the last one, as it does for Quorum's Producer.
  private void next() {
    if (over) {
      room.release();
      return;
    }
    long began = now.getAsLong();
    call.start(error -> {
      note(began, measured, error);
      next();
    });
  }

  private long openLoop(Consumer<String> announce) {
    long began = now.getAsLong() + load.warmup();
    makeCalls(began - load.warmup(), load.warmup(), false);
    announce.accept("begin");
    makeCalls(began, load.length(), true);
    room.acquireUninterruptibly(load.outstanding());
    announce.accept("end");
    return Math.max(load.length(), now.getAsLong() - began);
  }

  private void makeCalls(long firstDue, long length, boolean counts) {
    for (long number = 0; !over; number++) {
      long offset = number * 1_000_000_000L / load.rate();
      if (offset >= length) {
        return;
      }
      long due = firstDue + offset;
      room.acquireUninterruptibly();
      sleepUntil(due);
      call.start(error -> {
        note(due, counts, error);
        room.release();
      });
    }
  }

  private void sleepUntil(long instant) {
    for (long left; (left = instant - now.getAsLong()) > 0; ) {
      sleep.accept(left);
    }
  }

  private synchronized void note(long since, boolean counts, Exception error) {
    if (error != null) {
      firstError = errors == 0 ? error.toString() : firstError;
      if (++errors >= ERRORS_MAX) {
        over = true;
      }
    } else if (counts) {
      if (calls == latencies.length) {
        latencies = Arrays.copyOf(latencies, 2 * calls);
      }
      latencies[calls++] = now.getAsLong() - since;
    }
  }

  private double percentile(double share) {
    return calls == 0 ? 0 : latencies[(int) Math.ceil(share * calls) - 1] / 1e6;
  }
}
