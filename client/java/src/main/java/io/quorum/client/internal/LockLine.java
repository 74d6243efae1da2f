package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.Semaphore;

/** The state that a client's {@link LockTurn}s for one lock share. Any thread may use it. */
final class LockLine {
  /** A pause that lets rivals acquire without a queue. A line outlives its calls by this time. */
  static final long YIELD_MS = 200;

  /** A client asks for the queue after so long in a loop, and remembers a conflict for so long. */
  static final long BUSY_MS_MAX = 3000;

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

    synchronized void exit(LockLine line) {
      line.calls--;
      line.idleAt = Time.now() + YIELD_MS;
    }
  }

  /** Held by the waiter that asks the cluster, because proxies limit a connection's streams. */
  final Semaphore front = new Semaphore(1, true);

  /** Without a queue, the client leaves the lock to its rivals until this time. */
  volatile long yieldUntil;

  /** The client has used the lock without a pause since this time. */
  volatile long busySince = Time.now();

  // The table guards these.
  private int calls;
  private long idleAt;

  // The line guards these. The client has held the lock for heldMs since it last yielded.
  private long contendedUntil;
  private long heldMs;

  /**
   * Follows a turn without a queue. Short turns add up until they outlast a rival's pause, so that
   * the rival meets a conflict too.
   */
  synchronized void noteTurn(long acquiredAt, boolean contended) {
    long now = Time.now();
    if (contended) {
      contendedUntil = now + BUSY_MS_MAX;
    }
    if (now < contendedUntil) {
      busySince = now;
      heldMs += now - acquiredAt;
      if (heldMs >= YIELD_MS) {
        heldMs = 0;
        yieldUntil = now + YIELD_MS;
      }
    }
  }

  private boolean isIdle() {
    return calls == 0 && Time.now() >= idleAt;
  }
}
