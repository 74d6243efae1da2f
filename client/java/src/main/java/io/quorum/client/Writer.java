package io.quorum.client;

import com.google.protobuf.ByteString;
import io.quorum.client.internal.Checks;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Appends to one partition. Each append is atomic, and has one of three outcomes:
 *
 * <ul>
 *   <li>It returns {@link Committed}: the records are in the log, once.
 *   <li>It throws {@link RefusedException}: the records are not in the log, and never will be.
 *   <li>It throws {@link UnknownOutcomeException}: the records may commit, so read before a retry.
 * </ul>
 */
public interface Writer {
  /** Appends at least one record, and waits for the commit. */
  Committed append(List<NewRecord> records);

  /**
   * Appends only if the log reaches the offset, and no client has a record at or above it.
   *
   * @throws RefusedException with the reason {@code OFFSET_MISMATCH} otherwise
   */
  Committed appendIf(long expectedOffset, List<NewRecord> records);

  /**
   * Appends without waiting for the outcome. It blocks only while the buffer is full. Cancelling
   * the future does not cancel the append.
   *
   * <p>A failed send ends a {@link Shard}, and no later append commits behind it. So use {@link
   * #append} there for records that may be refused. A {@link Producer} goes on, and each later
   * flush throws the failure; see {@link ProducerOptions.Builder#stopAtFailure}.
   *
   * <p>The library logs a failure unless the program reads the future, adds a callback or flushes
   * within a second.
   *
   * <p>The JVM's exit waits for open sends, for at most the client's timeout, and prints a failure
   * on standard error. Once the exit has begun, as in a shutdown hook, this method waits for the
   * outcome. So pass many records in one call there.
   *
   * <p>One thread per client completes these futures and runs their callbacks. A callback may
   * append, but must not wait for the future of another {@code send}.
   */
  CompletableFuture<Committed> send(List<NewRecord> records);

  /** Returns a view of this writer in which each append has this time limit. */
  Writer withTimeout(Duration timeout);

  /** Sets a key, and waits for the commit. A null value throws, and never deletes. */
  default Committed put(ByteString key, ByteString value) {
    return append(List.of(NewRecord.of(key, value)));
  }

  /** Sets a key in UTF-8. */
  default Committed put(String key, ByteString value) {
    return put(Checks.utf8("key", key), value);
  }

  /** Sets a key to a value, both in UTF-8. */
  default Committed put(String key, String value) {
    return put(key, Checks.utf8("value", value));
  }

  /** Appends a tombstone, and waits for the commit. */
  default Committed delete(ByteString key) {
    return append(List.of(NewRecord.tombstone(key)));
  }

  /** Deletes a key in UTF-8. */
  default Committed delete(String key) {
    return delete(Checks.utf8("key", key));
  }
}
