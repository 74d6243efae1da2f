package io.quorum.client;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * The committed records of one partition, in order and without a gap or a repeat. A tail outlasts
 * any outage, and reads only a few MiB ahead of {@link #poll}.
 */
public interface Tail extends AutoCloseable {
  /**
   * Waits for events, and returns all that have arrived. The list is empty if the time passes.
   *
   * @throws QuorumException if the tail has failed or is closed. It also fails if the log no longer
   *     has the next record; see {@link TailOptions.Builder#resets}.
   */
  List<TailEvent> poll(Duration timeout) throws InterruptedException;

  /**
   * Returns the position behind the polled events, for {@link Start#from(Position)}. It is empty
   * until a node has named the start, and inside a snapshot. If the tail began at the earliest
   * record, or at a position with a topic id, restored records have positions. They then follow an
   * empty snapshot, as records of the log.
   */
  Optional<Position> position();

  /** Stops reading, and wakes {@link #poll}. */
  @Override
  void close();
}
