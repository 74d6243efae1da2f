package io.quorum.client;

import com.google.protobuf.ByteString;
import java.util.Optional;

/** The result of {@link QuorumClient#get}, and the condition of {@link Producer#compareAndSet}. */
public interface KeyState {
  /** Returns the name of the topic. */
  String topic();

  /** Returns the index of the partition. */
  int partition();

  /** Returns the key. */
  ByteString key();

  /** Returns the value, unless the key is absent or deleted. */
  Optional<ByteString> value();

  /** Returns the position of the read. The value is the result of all records below it. */
  Position position();
}
