package io.quorum.client;

import com.google.protobuf.ByteString;
import io.quorum.client.internal.Checks;
import java.time.Duration;
import java.util.Optional;

/**
 * The last value of each key of a partition, in memory. The records of one append appear together.
 * If the table has failed, each method throws its {@link QuorumException}.
 */
public interface TableView {
  /** Returns the value of a key. */
  Optional<ByteString> get(ByteString key);

  /** Returns the value of a key in UTF-8. */
  default Optional<ByteString> get(String key) {
    return get(Checks.utf8("key", key));
  }

  /** Returns the number of keys. */
  int size();

  /** Returns the position below which the table has all records. */
  Position position();

  /** Returns a consistent copy of all rows. */
  TableState state();

  /** Waits until the table has every append that was acknowledged before this call. */
  void sync();

  /** Waits until the table has an append to its partition. */
  void waitFor(Committed append);

  /**
   * Waits until the table has moved on from a position. The rows may still be the same.
   *
   * <pre>{@code
   * Position seen;
   * do {
   *   seen = table.position();
   *   reconcile(table);
   * } while (table.awaitChange(seen));
   * }</pre>
   *
   * @return false once the table is closed, or its shard has ended
   */
  boolean awaitChange(Position seen) throws InterruptedException;

  /** Like {@link #awaitChange(Position)}, but also returns false if the time passes. */
  boolean awaitChange(Position seen, Duration timeout) throws InterruptedException;
}
