package io.quorum.client;

import com.google.protobuf.ByteString;
import io.quorum.client.internal.Checks;

/**
 * Appends to one topic, exactly once and in order within each partition. Concurrent appends share
 * batches. An append blocks while the buffer is full. {@link Writer} describes the outcomes.
 */
public interface Producer extends AutoCloseable {
  /**
   * Returns the number of partitions that the topic had when this producer was opened. Reopen the
   * producer after the topic has grown, because a get hashes keys over the new number.
   */
  int partitions();

  /** Returns the writer of one partition. */
  Writer partition(int index);

  /** Returns the writer of a key's partition, under the topic's {@code key.partitioner}. */
  default Writer partitionFor(ByteString key) {
    return partition(QuorumClient.partitionOf(key, partitions()));
  }

  /** Returns the writer of the partition of a key in UTF-8. */
  default Writer partitionFor(String key) {
    return partitionFor(Checks.utf8("key", key));
  }

  /** Sets a key in its partition, and waits for the commit. */
  default Committed put(ByteString key, ByteString value) {
    return partitionFor(key).put(key, value);
  }

  /** Sets a key in UTF-8. */
  default Committed put(String key, ByteString value) {
    return partitionFor(key).put(key, value);
  }

  /** Sets a key to a value, both in UTF-8. */
  default Committed put(String key, String value) {
    return partitionFor(key).put(key, value);
  }

  /** Appends a tombstone to the key's partition, and waits for the commit. */
  default Committed delete(ByteString key) {
    return partitionFor(key).delete(key);
  }

  /** Deletes a key in UTF-8. */
  default Committed delete(String key) {
    return partitionFor(key).delete(key);
  }

  /**
   * Sets the key of a state, unless the key was written after the state was read. A null value
   * throws, and never deletes.
   *
   * @param also further records for the same batch in the state's partition; their keys must be
   *     unchanged since that read too. If the get has hashed its key, and one of these hashes to
   *     another partition, the call is refused.
   * @throws ConflictException if nothing was written; get the key, and decide again
   * @throws UnknownOutcomeException if the update may still commit; deciding again could apply it
   *     twice
   */
  Committed compareAndSet(KeyState state, ByteString value, NewRecord... also);

  /** Sets the key of a state to a value in UTF-8. */
  default Committed compareAndSet(KeyState state, String value, NewRecord... also) {
    return compareAndSet(state, Checks.utf8("value", value), also);
  }

  /** Acts like {@link #compareAndSet}, with a tombstone for the key. */
  Committed compareAndDelete(KeyState state, NewRecord... also);

  /**
   * Returns a cheap view of this producer, whose {@link #flush} and {@link #close} wait for and
   * report only the sends through that view. Closing it leaves the producer open. Handlers that
   * share a producer take a new scope for each batch:
   *
   * <pre>{@code
   * try (Producer results = shared.scope()) {
   *   results.partitionFor(key).send(records);
   * }
   * }</pre>
   *
   * <p>A failed send of a scope fails all later flushes of that scope. It fails those of the
   * producer only until the scope has reported it. Scopes do not nest: that of a scope is another
   * scope of the producer.
   */
  Producer scope();

  /**
   * Waits for the outcomes of all earlier appends.
   *
   * @throws QuorumException if any {@link Writer#send} has ever failed, even if an earlier flush
   *     has reported that. An unknown outcome takes precedence over a refusal. A program that goes
   *     on after a failure uses a {@link #scope}.
   */
  void flush();

  /** Refuses further appends, and then acts like {@link #flush()}. */
  @Override
  void close();
}
