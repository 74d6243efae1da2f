package io.quorum.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.quorum.client.Position;
import io.quorum.client.RefusedException;
import io.quorum.client.Start;
import io.quorum.client.TailEvent;
import io.quorum.v1.Record;
import io.quorum.v1.RecordBatch;
import io.quorum.v1.SnapshotKind;
import io.quorum.v1.TailResponse;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** A cursor that feeds rows, with messages that depend on sizes and recoveries. */
class CursorTest {
  private final Cursor cursor = new Cursor(new TopicPartition("t", 0), Start.from(0));
  private final Rows rows = new Rows(new Position(0, 0, 0), 1 << 20);

  @Test
  void partsOfBatchShowTogether() {
    accept(records(batch(0, 0, "a"), 1, 5));
    accept(records(batch(0, 1, "b"), 2, 5));
    assertEquals(0, rows.size());
    assertEquals(2, cursor.request().getOffset());
    accept(records(batch(2, 0, "c"), 3, 5));
    assertEquals(List.of(2, 2L), List.of(rows.size(), rows.position().offset()));
    accept(records(batch(2, 1, "d"), 4, 4));
    assertEquals(4, rows.size());
  }

  @Test
  void snapshotResumesAtItsTokenAndReplacesRows() {
    accept(records(batch(0, 0, "old").setCrc(1), 1, 1));
    var reset =
        TailResponse.newBuilder().setLastEpoch(3).setResumeToken(ByteString.copyFromUtf8("1"));
    reset.getResetBuilder().getSnapshotBuilder().setEndOffset(10);
    accept(reset);
    var part = TailResponse.newBuilder().setResumeToken(ByteString.copyFromUtf8("2"));
    part.getRecordsBuilder().addBatches(batch(4, 0, "new"));
    accept(part);
    assertNull(cursor.position());
    assertEquals("2", cursor.request().getResumeToken().toStringUtf8());
    assertEquals(Set.of(ByteString.copyFromUtf8("old")), rows.state().rows().keySet());
    accept(snapshotEnd());
    assertEquals(Set.of(ByteString.copyFromUtf8("new")), rows.state().rows().keySet());
    assertEquals(new Position(10, 3, 0), rows.position());
  }

  @Test
  void onlyTailsThatKnowTheirTopicAskForRestoredOffsets() {
    var place = new TopicPartition("t", 0);
    Start named = Start.from(new Position(5, 1, 7));
    assertEquals(
        List.of(true, true, false, false),
        Stream.of(Start.earliest(), named, Start.from(5), Start.from(Instant.EPOCH))
            .map(start -> Cursor.ofTail(place, start).request().getRestoredOffsets())
            .toList());
    assertFalse(new Cursor(place, named).request().getRestoredOffsets());
  }

  @Test
  void restoredRecordsWithPositionsFollowEmptySnapshot() {
    Cursor tail = Cursor.ofTail(new TopicPartition("t", 0), Start.earliest());
    assertEquals(List.of(), events(tail, restoredReset()));
    var progress = TailResponse.newBuilder();
    progress.getProgressBuilder().setTopicId(7);
    assertEquals(List.of(), events(tail, progress));
    assertNull(tail.position());
    var part = records(batch(3, 1, "a"), 5, 12).setLastEpoch(1);
    part.setResumeToken(ByteString.copyFromUtf8("2"));
    assertEquals(List.of("reset 4", "end 4", "entry 4"), events(tail, part));
    assertEquals(new Position(5, 1, 7), tail.position());
    assertEquals("2", tail.request().getResumeToken().toStringUtf8());
    assertEquals(3, tail.request().getLastEpoch());

    // A message need not name the next offset.
    part = records(batch(5, 0, "b"), 0, 12);
    part.getRecordsBuilder().clearNextOffset();
    assertEquals(List.of("entry 5"), events(tail, part));
    assertEquals(new Position(6, 1, 7), tail.position());
    assertEquals(List.of(), events(tail, snapshotEnd()));
    assertEquals(new Position(10, 3, 7), tail.position());
    assertEquals(10, tail.request().getOffset());
  }

  @Test
  void restoredRecordsWithoutPositionsStayInTheirSnapshot() {
    Cursor tail = Cursor.ofTail(new TopicPartition("t", 0), Start.earliest());
    assertEquals(List.of(), events(tail, restoredReset()));
    var part = records(batch(4, 0, "a"), 0, 12);
    part.getRecordsBuilder().clearNextOffset();
    assertEquals(List.of("reset 10", "entry 4"), events(tail, part));
    // Even a node that names positions gives none inside a snapshot that has begun.
    assertEquals(List.of("entry 5"), events(tail, records(batch(5, 0, "b"), 6, 12)));
    assertNull(tail.position());
    assertEquals(List.of("end 10"), events(tail, snapshotEnd()));

    assertEquals(List.of(), events(tail, restoredReset()));
    assertEquals(List.of("reset 10", "end 10"), events(tail, snapshotEnd()));
  }

  @Test
  void onlyLossOfControlRecordsIsForgiven() {
    accept(records(batch(0, 0, "a").setCrc(1), 3, 3).setLastEpoch(2));
    assertEquals(new Position(3, 2, 0), cursor.position());
    assertTrue(cursor.stepBack());
    assertEquals(new Position(1, 1, 0), cursor.position());
    assertFalse(cursor.stepBack());
  }

  @Test
  void uploadedSnapshotFailsTable() {
    accept(
        TailResponse.newBuilder()
            .setSnapshotPiece(TailResponse.SnapshotPiece.getDefaultInstance()));
    assertThrows(RefusedException.class, rows::size);
  }

  private static List<String> events(Cursor tail, TailResponse.Builder message) {
    var events = new ArrayList<String>();
    Cursor.Sink sink =
        event -> {
          if (event instanceof TailEvent.Reset reset && reset.snapshot()) {
            events.add("reset " + reset.offset());
          } else if (event instanceof TailEvent.SnapshotEnd end) {
            events.add("end " + end.offset());
          } else {
            events.add("entry " + ((TailEvent.Entry) event).offset());
          }
        };
    assertNull(tail.accept(message.build(), sink));
    return events;
  }

  private static TailResponse.Builder restoredReset() {
    var message = TailResponse.newBuilder().setLastEpoch(3);
    var reset = message.getResetBuilder().setKind(SnapshotKind.SNAPSHOT_KIND_RESTORED);
    reset.getSnapshotBuilder().setEndOffset(10);
    return message;
  }

  private static TailResponse.Builder snapshotEnd() {
    return TailResponse.newBuilder().setSnapshotEnd(TailResponse.SnapshotEnd.getDefaultInstance());
  }

  private void accept(TailResponse.Builder message) {
    assertNull(cursor.accept(message.build(), rows));
  }

  private static RecordBatch.Builder batch(long baseOffset, int delta, String key) {
    var record =
        Record.newBuilder().setKey(ByteString.copyFromUtf8(key)).setValue(ByteString.EMPTY);
    return RecordBatch.newBuilder()
        .setBaseOffset(baseOffset)
        .setLeaderEpoch(1)
        .addRecords(record.setOffsetDelta(delta));
  }

  private static TailResponse.Builder records(RecordBatch.Builder batch, long next, long end) {
    var message = TailResponse.newBuilder();
    message.getRecordsBuilder().addBatches(batch).setNextOffset(next).setHighWatermark(end);
    return message;
  }
}
