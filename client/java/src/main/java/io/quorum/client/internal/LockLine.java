package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.Semaphore;

/** The state that a client's {@link LockTurn}s for one lock share. Any thread may use it. */
final class LockLine {
  /** The length of a round in which the client meets no other holder. */
  static final long ROUND_MS = 3000;

  /** The lines of a client. */
  static final class Table {
    private static final long SWEEP_MS = 1000;

    private record Name(String topic, OptionalInt partition, ByteString key) {}

    /** The client does without the leaders' queues until this time. */
    volatile long queuelessUntil;

    private final Map<Name, LockLine> lines = new HashMap<>();
    private long sweptAt;

    synchronized LockLine enter(TopicKeys keys, ByteString key) {
      if (Time.now() - sweptAt > SWEEP_MS) {
        sweptAt = Time.now();
        lines.values().removeIf(line -> line.isIdle());
      }
      var name = new Name(keys.topic(), keys.onlyPartition(), key);
      LockLine line =
          lines.compute(name, (same, old) -> old == null || old.isIdle() ? new LockLine() : old);
      line.calls++;
      return line;
    }

    /** The line outlives the call, so that the client's next call continues the round. */
    synchronized void exit(LockLine line, long keepMs) {
      line.calls--;
      line.idleAt = Math.max(line.idleAt, Time.now() + keepMs);
    }
  }

  /** Held by the waiter that asks the cluster, because proxies limit a connection's streams. */
  final Semaphore front = new Semaphore(1, true);

  /** Only the holder of {@link #front} uses it. */
  long roundEnd = Time.now() + ROUND_MS;

  // The table guards these.
  private int calls;
  private long idleAt;

  private boolean isIdle() {
    return calls == 0 && Time.now() >= idleAt;
  }
}
