package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.Committed;
import io.quorum.client.ConflictException;
import io.quorum.client.NewRecord;
import io.quorum.client.Position;
import io.quorum.client.RefusedException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The compare-and-set of a shard, in its caller's thread. The table judges the value, and the log
 * only checks that nobody has written the keys behind the table's position.
 */
record ShardUpdate(TableReader table, PartitionWriter writer) {
  private static final long PAUSE_MS_FIRST = 10;

  Committed run(Optional<ByteString> old, NewRecord first, NewRecord[] also) {
    requireNonNull(old, "old");
    var records = new ArrayList<>(List.of(first));
    for (NewRecord record : requireNonNull(also, "also")) {
      var unused = Checks.keyOfAlso(record);
      records.add(record);
    }
    for (long pauseMs = PAUSE_MS_FIRST; ; pauseMs = Math.min(2 * pauseMs, Call.LATE_MS)) {
      table.checkOpen();
      Rows.Row row = table.feed.rows.row(requireNonNull(first.key()));
      if (!row.value().equals(old)) {
        String text = "OFFSET_MISMATCH: the key has another value in " + table.feed.place;
        throw new ConflictException(text, Status.Code.ABORTED, "OFFSET_MISMATCH", Map.of());
      }
      Position read = row.position();
      try {
        return writer.appendAndWait(new Condition(read.offset(), true, read.lastEpoch()), records);
      } catch (RefusedException e) {
        if (!Condition.isUnmet(e.reason())) {
          throw e;
        }
        awaitNewerRows(read, Failure.number(e.metadata(), "log_end"), pauseMs);
      }
    }
  }

  /** The record that has broken the condition may be uncommitted, and so lie above the end. */
  private void awaitNewerRows(Position read, long logEnd, long pauseMs) {
    if (logEnd <= read.offset()) {
      var unused = reaches(read.offset() + 1, pauseMs);
      return;
    }
    while (!reaches(logEnd, Call.LATE_MS)) {
      table.client.loop.execute(table.feed.subscription::suspect);
      table.client.loop.execute(table.feed.subscription::reportPosition);
    }
  }

  private boolean reaches(long offset, long waitMs) {
    try {
      Position now =
          table.feed.rows.await(
              at -> at.offset() >= offset || table.hasEnded(), MILLISECONDS.toNanos(waitMs));
      table.checkOpen();
      return now.offset() >= offset;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Failure.interrupted().toRefusal();
    }
  }
}
