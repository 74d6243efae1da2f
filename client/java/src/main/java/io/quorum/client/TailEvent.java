package io.quorum.client;

import com.google.protobuf.ByteString;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** One event of a tail. Later releases may add kinds, which are safe to ignore. */
public interface TailEvent {
  /** Returns the name of the topic. */
  String topic();

  /** Returns the index of the partition. */
  int partition();

  /** A committed record. */
  interface Entry extends TailEvent {
    /** Returns the offset. Offsets have gaps, because the log also holds control records. */
    long offset();

    /** Returns the key, or null if the record has none. */
    @Nullable ByteString key();

    /** Returns the value, or null for a tombstone. */
    @Nullable ByteString value();

    /** Returns the headers, in the writer's order. */
    List<Header> headers();

    /** Returns the writer's time, or else that of the leader. */
    Instant timestamp();
  }

  /**
   * The log no longer has some records, because of retention, compaction or a restore. It needs the
   * option {@link TailOptions.Builder#resets}, except at the start of a tail from the earliest
   * record.
   */
  interface Reset extends TailEvent {
    /** Returns the offset below which the records are gone. */
    long offset();

    /** Returns true if the events up to {@link SnapshotEnd} replace all earlier state. */
    boolean snapshot();
  }

  /** A part of a snapshot that an application has uploaded. */
  interface SnapshotPiece extends TailEvent {
    /** Returns the bytes that follow those of the last piece. */
    ByteString data();
  }

  /** The snapshot is complete. */
  interface SnapshotEnd extends TailEvent {
    /** Returns the offset from which the log follows. */
    long offset();
  }
}
