package io.quorum.client;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.quorum.client.internal.Checks;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A record to append.
 *
 * @param key null for none; a compacted topic needs one
 * @param value null for a tombstone
 * @param timestamp null for the time of the leader
 */
public record NewRecord(
    @Nullable ByteString key,
    @Nullable ByteString value,
    List<Header> headers,
    @Nullable Instant timestamp) {
  /** Copies the headers. */
  public NewRecord {
    headers = List.copyOf(requireNonNull(headers, "headers"));
    if (timestamp != null) {
      Checks.epochMillis("timestamp", timestamp);
    }
  }

  /** Returns a record that sets a key. */
  public static NewRecord of(ByteString key, ByteString value) {
    return new NewRecord(
        requireNonNull(key, "key"), requireNonNull(value, "value"), List.of(), null);
  }

  /** Returns a record that sets a key to a value, both in UTF-8. */
  public static NewRecord of(String key, String value) {
    return of(Checks.utf8("key", key), Checks.utf8("value", value));
  }

  /** Returns a record without a key. */
  public static NewRecord ofValue(ByteString value) {
    return new NewRecord(null, requireNonNull(value, "value"), List.of(), null);
  }

  /** Returns a record that deletes a key. */
  public static NewRecord tombstone(ByteString key) {
    return new NewRecord(requireNonNull(key, "key"), null, List.of(), null);
  }
}
