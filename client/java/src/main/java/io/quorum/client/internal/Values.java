package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.quorum.client.Committed;
import io.quorum.client.Header;
import io.quorum.client.KeyState;
import io.quorum.client.Owners;
import io.quorum.client.Position;
import io.quorum.client.Start;
import io.quorum.client.TailEvent;
import io.quorum.client.Token;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The records behind the API's value interfaces. A public record could never gain a component. */
public final class Values {
  private Values() {}

  public enum Edge implements Start {
    EARLIEST,
    LATEST
  }

  public record AtPosition(Position position) implements Start {}

  public record AtTime(long epochMillis) implements Start {}

  record Commit(String topic, int partition, long offset, Position end) implements Committed {}

  /** {@code hashedOver} is the partition count that has placed the key, or 0 if the caller has. */
  record Key(
      String topic,
      int partition,
      ByteString key,
      Optional<ByteString> value,
      Position position,
      int hashedOver)
      implements KeyState {
    @Override
    public boolean equals(Object other) {
      return other instanceof Key state && shown().equals(state.shown());
    }

    @Override
    public int hashCode() {
      return shown().hashCode();
    }

    private List<Object> shown() {
      return List.of(topic, partition, key, value, position);
    }
  }

  record Entry(
      String topic,
      int partition,
      long offset,
      @Nullable ByteString key,
      @Nullable ByteString value,
      List<Header> headers,
      Instant timestamp)
      implements TailEvent.Entry {}

  record Reset(String topic, int partition, long offset, boolean snapshot)
      implements TailEvent.Reset {}

  record SnapshotPiece(String topic, int partition, ByteString data)
      implements TailEvent.SnapshotPiece {}

  record SnapshotEnd(String topic, int partition, long offset) implements TailEvent.SnapshotEnd {}

  record Group(List<Owners.Owner> members, List<Integer> unowned, int partitions)
      implements Owners {}

  record GroupOwner(
      String member,
      String address,
      Map<Integer, Token> tokens,
      List<Integer> standby,
      boolean disconnected,
      boolean leaving)
      implements Owners.Owner {}
}
