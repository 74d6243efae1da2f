package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.Header;
import io.quorum.client.Position;
import io.quorum.client.Start;
import io.quorum.client.TailEvent;
import io.quorum.v1.Record;
import io.quorum.v1.RecordBatch;
import io.quorum.v1.SnapshotKind;
import io.quorum.v1.TailRequest;
import io.quorum.v1.TailResponse;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Turns the messages of a tail into events, and knows where the next stream must begin. */
final class Cursor {
  interface Sink {
    void onEvent(TailEvent event);

    /** The events so far are the whole log below this position, which is not inside a batch. */
    default void onBoundary(Position position) {}
  }

  private static final long NO_BATCH = -1;

  final TopicPartition place;
  private final TailRequest.Builder start;
  private long topicId;
  // Null until a node has named the start. Inside a snapshot, the position before it.
  private @Nullable Position position;
  // The position behind the last record. Control records may lie between the two.
  private @Nullable Position delivered;
  // The end of the snapshot that is being read.
  private @Nullable Position snapshot;
  // The reset of a restored snapshot waits, because its offset depends on the first records.
  private boolean resetHeld;
  // The end of a restored snapshot whose records are being delivered as records of the log.
  private @Nullable Position restoredEnd;
  private ByteString resumeToken = ByteString.EMPTY;
  // The base offset of a batch whose last part may still come.
  private long openBatch = NO_BATCH;

  /**
   * Makes the cursor of a table, which takes restored records as one snapshot. No start may be
   * {@code latest}, which a second stream could not repeat.
   */
  Cursor(TopicPartition place, Start from) {
    this(place, from, false);
  }

  private Cursor(TopicPartition place, Start from, boolean restoredOffsets) {
    this.place = place;
    var request = TailRequest.newBuilder().setTopic(place.topic()).setPartition(place.partition());
    if (from instanceof Values.AtPosition at) {
      position = at.position();
      delivered = position;
      topicId = position.topicId();
    } else if (from instanceof Values.AtTime at) {
      request.setTimestampMs(at.epochMillis());
    } else {
      request.setEarliest(true);
    }
    start = request.setRestoredOffsets(restoredOffsets);
  }

  /** A bare offset may belong to another topic, so it does not start among restored records. */
  static Cursor ofTail(TopicPartition place, Start from) {
    boolean namesTopic = from instanceof Values.AtPosition at && at.position().topicId() != 0;
    return new Cursor(place, from, namesTopic || from == Values.Edge.EARLIEST);
  }

  /** Lets the streams stay with a replica that cannot vouch for being current. */
  void allowStale(boolean staleOk) {
    start.setStaleOk(staleOk);
  }

  /** Null until a node has named the start, and inside a snapshot. */
  @Nullable Position position() {
    return snapshot != null || position == null
        ? null
        : at(position.offset(), position.lastEpoch());
  }

  TailRequest.Builder request() {
    TailRequest.Builder request = start.clone();
    Position streamed = snapshot != null ? snapshot : restoredEnd;
    Position from = streamed != null ? streamed : position;
    if (streamed != null) {
      request.setResumeToken(resumeToken);
    } else if (position != null) {
      request.setOffset(position.offset());
    }
    if (from != null && from.lastEpoch() != 0) {
      request.setLastEpoch(from.lastEpoch());
    }
    return topicId == 0 ? request : request.setTopicId(topicId);
  }

  /** After RECORDS_LOST, returns true if the lost records may all be control records. */
  boolean stepBack() {
    if (snapshot != null
        || restoredEnd != null
        || position == null
        || delivered == null
        || delivered.offset() >= position.offset()) {
      return false;
    }
    position = delivered;
    return true;
  }

  /** Returns a failure if the message cannot be understood. */
  @Nullable Failure accept(TailResponse message, Sink sink) {
    long epoch = message.getLastEpoch();
    if (!message.getResumeToken().isEmpty()) {
      resumeToken = message.getResumeToken();
    }
    if (resetHeld) {
      releaseReset(message, sink);
    }
    if (message.hasRecords() && snapshot != null) {
      for (RecordBatch batch : message.getRecords().getBatchesList()) {
        batch.getRecordsList().forEach(record -> sink.onEvent(entry(place, batch, record)));
      }
    } else if (message.hasRecords()) {
      TailResponse.Records records = message.getRecords();
      records.getBatchesList().forEach(batch -> acceptBatch(batch, sink));
      if (records.hasNextOffset()) {
        advance(
            records.getNextOffset(), epoch, records.getHighWatermark() <= records.getNextOffset());
      }
    } else if (message.hasProgress()) {
      TailResponse.Progress progress = message.getProgress();
      topicId = topicId != 0 ? topicId : progress.getTopicId();
      if (progress.hasNextOffset()) {
        advance(
            progress.getNextOffset(),
            epoch,
            progress.getHighWatermark() == progress.getNextOffset());
      }
    } else if (message.hasReset()) {
      if (message.getReset().getPointCase() == TailResponse.Reset.PointCase.POINT_NOT_SET) {
        return Failure.local(
            Status.Code.UNIMPLEMENTED,
            "",
            "the node sent an unknown kind of reset; upgrade this client");
      }
      reset(message.getReset(), epoch, sink);
    } else if (message.hasSnapshotPiece()) {
      ByteString data = message.getSnapshotPiece().getData();
      sink.onEvent(new Values.SnapshotPiece(place.topic(), place.partition(), data));
    } else if (message.hasSnapshotEnd() && snapshot != null) {
      sink.onEvent(new Values.SnapshotEnd(place.topic(), place.partition(), snapshot.offset()));
      moveTo(snapshot);
    } else if (message.hasSnapshotEnd() && restoredEnd != null) {
      moveTo(restoredEnd);
      restoredEnd = null;
    }
    Position reached = position();
    if (reached != null && openBatch == NO_BATCH) {
      sink.onBoundary(reached);
    }
    return null;
  }

  /**
   * A reader may collect a snapshot aside, and save its state whenever it has a position. So if
   * restored records have positions, their snapshot ends before the first of them.
   */
  private void releaseReset(TailResponse message, Sink sink) {
    TailResponse.Records records = message.getRecords();
    RecordBatch first =
        records.getBatchesList().stream()
            .filter(batch -> batch.getRecordsCount() > 0)
            .findFirst()
            .orElse(null);
    if (first == null && !message.hasSnapshotPiece() && !message.hasSnapshotEnd()) {
      return;
    }
    resetHeld = false;
    long offset = requireNonNull(snapshot).offset();
    if (first != null && records.hasNextOffset()) {
      restoredEnd = snapshot;
      offset = first.getBaseOffset() + first.getRecords(0).getOffsetDelta();
      moveTo(at(offset, first.getLeaderEpoch()));
    }
    sink.onEvent(new Values.Reset(place.topic(), place.partition(), offset, true));
    if (restoredEnd != null) {
      sink.onEvent(new Values.SnapshotEnd(place.topic(), place.partition(), offset));
    }
  }

  private void acceptBatch(RecordBatch batch, Sink sink) {
    if (openBatch != NO_BATCH && openBatch != batch.getBaseOffset()) {
      openBatch = NO_BATCH;
      sink.onBoundary(requireNonNull(delivered));
    }
    long first = position == null ? 0 : position.offset();
    long next = first;
    for (Record record : batch.getRecordsList()) {
      TailEvent.Entry entry = entry(place, batch, record);
      if (entry.offset() >= next) {
        sink.onEvent(entry);
        next = entry.offset() + 1;
      }
    }
    if (next > first) {
      Position end = at(next, batch.getLeaderEpoch());
      moveTo(end);
      // The parts of a batch have its base offset, and no CRC.
      openBatch = batch.hasCrc() ? NO_BATCH : batch.getBaseOffset();
      if (openBatch == NO_BATCH) {
        sink.onBoundary(end);
      }
    }
  }

  private void advance(long offset, long epoch, boolean atHighWatermark) {
    if (snapshot != null) {
      return;
    }
    // An epoch is right only with its own offset, so a step without one forgets the old one.
    if (position == null
        || offset > position.offset()
        || (offset == position.offset() && epoch != 0)) {
      position = at(offset, epoch);
    }
    if (delivered == null || delivered.offset() == position.offset()) {
      delivered = position;
    }
    // No batch reaches beyond the high watermark, or across a control record.
    if (atHighWatermark || position.offset() > delivered.offset()) {
      openBatch = NO_BATCH;
    }
  }

  private void reset(TailResponse.Reset reset, long epoch, Sink sink) {
    openBatch = NO_BATCH;
    restoredEnd = null;
    resetHeld =
        start.getRestoredOffsets() && reset.getKind() == SnapshotKind.SNAPSHOT_KIND_RESTORED;
    long offset = reset.hasSnapshot() ? reset.getSnapshot().getEndOffset() : reset.getStartOffset();
    if (reset.hasSnapshot()) {
      snapshot = at(offset, epoch);
    } else {
      moveTo(at(offset, epoch));
    }
    if (!resetHeld) {
      sink.onEvent(new Values.Reset(place.topic(), place.partition(), offset, reset.hasSnapshot()));
    }
  }

  private void moveTo(Position end) {
    position = end;
    delivered = end;
    snapshot = null;
  }

  private Position at(long offset, long epoch) {
    return new Position(offset, epoch, topicId);
  }

  static TailEvent.Entry entry(TopicPartition place, RecordBatch batch, Record record) {
    List<Header> headers = List.of();
    if (record.getHeadersCount() > 0) {
      headers =
          record.getHeadersList().stream()
              .map(header ->
                  new Header(header.getName(), header.hasValue() ? header.getValue() : null))
              .toList();
    }
    return new Values.Entry(
        place.topic(),
        place.partition(),
        batch.getBaseOffset() + record.getOffsetDelta(),
        record.hasKey() ? record.getKey() : null,
        record.hasValue() ? record.getValue() : null,
        headers,
        Instant.ofEpochMilli(
            record.hasTimestampMs() ? record.getTimestampMs() : batch.getBaseTimestampMs()));
  }
}
