package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.quorum.v1.TopicDescription;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** Kafka's partitioner for keys: the 32-bit MurmurHash2, without its sign bit. */
public final class Partitioner {
  private static final int SEED = 0x9747b28c;
  private static final int FACTOR = 0x5bd1e995;

  private Partitioner() {}

  /** Returns the partition of a key under the topic's {@code key.partitioner}. */
  static int partitionIn(TopicDescription topic, ByteString key, int partitions) {
    boolean byPrefix = topic.getConfigOrDefault("key.partitioner", "").equals("prefix");
    return partitionOf(byPrefix ? firstComponent(key) : key, partitions);
  }

  private static ByteString firstComponent(ByteString key) {
    for (int i = 1; i < key.size(); i++) {
      if (key.byteAt(i) == '/') {
        return key.substring(0, i);
      }
    }
    return key;
  }

  public static int partitionOf(ByteString key, int partitions) {
    Checks.atLeast("partitions", partitions, 1);
    ByteBuffer bytes = key.asReadOnlyByteBuffer().order(ByteOrder.LITTLE_ENDIAN);
    int hash = SEED ^ key.size();
    while (bytes.remaining() >= Integer.BYTES) {
      int word = bytes.getInt() * FACTOR;
      hash = (hash * FACTOR) ^ ((word ^ (word >>> 24)) * FACTOR);
    }
    if (bytes.hasRemaining()) {
      for (int shift = 0; bytes.hasRemaining(); shift += Byte.SIZE) {
        hash ^= Byte.toUnsignedInt(bytes.get()) << shift;
      }
      hash *= FACTOR;
    }
    hash = (hash ^ (hash >>> 13)) * FACTOR;
    return ((hash ^ (hash >>> 15)) & Integer.MAX_VALUE) % partitions;
  }
}
