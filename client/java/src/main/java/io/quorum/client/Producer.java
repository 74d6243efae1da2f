package io.quorum.client;

import com.google.protobuf.ByteString;
import io.quorum.client.internal.Checks;

/**
 * Appends to one topic, exactly once and in order within each partition. Concurrent appends share
 * batches. An append blocks while 32 MiB are buffered. {@link Writer} describes the outcomes.
 */
public interface Producer extends AutoCloseable {
  /** Returns the number of partitions that the topic had when this producer was opened. */
  int partitions();

  /** Returns the writer of one partition. */
  Writer partition(int index);

  /** Returns the writer of a key's partition. */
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
   * Waits for the outcomes of all earlier appends.
   *
   * @throws QuorumException if a {@link Writer#send} has failed since the last flush; an unknown
   *     outcome takes precedence over a refusal
   */
  void flush();

  /** Refuses further appends, and then acts like {@link #flush()}. */
  @Override
  void close();
}
