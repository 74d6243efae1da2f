package io.quorum.client.internal;

import io.quorum.client.Committed;
import io.quorum.client.Writer;
import io.quorum.v1.Record;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** One call of a {@link Writer}. A user's thread makes it, and hands it to the loop. */
final class Append extends AppendBuffer.Entry {
  // The memory of the objects around an append, each record and each header.
  private static final int APPEND_OVERHEAD = 500;
  private static final int RECORD_OVERHEAD = 150;
  private static final int HEADER_OVERHEAD = 100;

  final List<Record> records;
  // The loop adds these up for each batch, and need not touch the list for that.
  final int count;
  final int bytes;
  final @Nullable Condition condition;
  final long deadline;

  /** False for a send, whose caller goes on without knowing the outcome. */
  final boolean awaited;

  /** No attempt starts after this, because a late answer would turn a refusal into a doubt. */
  final long lastSendAt;

  final Outcome<Committed> outcome = new Outcome<>();

  /** Set while a shard's table has yet to show the records. */
  @Nullable Committed committed;

  /** True while an {@link AppendQueue} holds the append. */
  boolean queued;

  /** Set if the library has refused the append, which only waits for its turn to fail. */
  @Nullable Failure refusal;

  /** Runs before the caller sees a failure. Set if that failure stops the writer. */
  @Nullable Consumer<Failure> beforeFailure;

  private final Consumer<Append> onDecided;
  private @Nullable Expiry expiry;

  Append(
      List<Record> records,
      int bytes,
      @Nullable Condition condition,
      boolean awaited,
      long timeoutMs,
      Consumer<Append> onDecided) {
    super(memory(records, bytes));
    this.records = records;
    count = records.size();
    this.bytes = bytes;
    this.condition = condition;
    this.awaited = awaited;
    this.onDecided = onDecided;
    deadline = Time.now() + timeoutMs;
    lastSendAt = deadline - Math.min(200, timeoutMs / 2);
  }

  private static long memory(List<Record> records, int bytes) {
    long memory = (long) bytes + APPEND_OVERHEAD;
    for (Record record : records) {
      memory += RECORD_OVERHEAD + (long) HEADER_OVERHEAD * record.getHeadersCount();
    }
    return memory;
  }

  static long bytesOf(List<Append> batch) {
    long sum = 0;
    for (Append append : batch) {
      sum += append.bytes;
    }
    return sum;
  }

  static long recordsOf(List<Append> batch) {
    long sum = 0;
    for (Append append : batch) {
      sum += append.count;
    }
    return sum;
  }

  void setExpiry(@Nullable Expiry next) {
    if (next != null) {
      next.join(this);
    }
    if (expiry != null) {
      expiry.leave();
    }
    expiry = next;
  }

  void succeed(Committed result) {
    decide(() -> outcome.succeed(result));
  }

  void fail(Failure failure) {
    Consumer<Failure> hook = beforeFailure;
    beforeFailure = null;
    if (hook != null && !outcome.isDecided()) {
      hook.accept(failure);
    }
    decide(() -> outcome.fail(failure));
  }

  private void decide(Runnable decision) {
    if (!outcome.isDecided()) {
      setExpiry(null);
      decision.run();
      onDecided.accept(this);
    }
  }
}
