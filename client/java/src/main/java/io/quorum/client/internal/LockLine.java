package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.Semaphore;

/** A client's waiters for one lock, in their order. Any thread may use it. */
final class LockLine {
  private record Name(String topic, OptionalInt partition, ByteString key) {}

  /** The lines of a client. Each lives while it has calls. */
  static final class Table {
    private final Map<Name, LockLine> lines = new HashMap<>();

    synchronized LockLine enter(TopicKeys keys, ByteString key) {
      var name = new Name(keys.topic(), keys.onlyPartition(), key);
      LockLine line = lines.computeIfAbsent(name, LockLine::new);
      line.calls++;
      return line;
    }

    synchronized void exit(LockLine line) {
      if (--line.calls == 0) {
        lines.remove(line.name);
      }
    }
  }

  /** Held by the waiter that asks the cluster, because proxies limit a connection's streams. */
  final Semaphore front = new Semaphore(1, true);

  private final Name name;
  // The table guards this.
  private int calls;

  private LockLine(Name name) {
    this.name = name;
  }
}
