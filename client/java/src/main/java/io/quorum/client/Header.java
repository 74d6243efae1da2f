package io.quorum.client;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * A named value beside a record. Names may repeat.
 *
 * @param value null if the header has none
 */
public record Header(String name, @Nullable ByteString value) {
  /** Rejects a null name. A node also rejects an empty one. */
  public Header {
    requireNonNull(name, "name");
  }
}
