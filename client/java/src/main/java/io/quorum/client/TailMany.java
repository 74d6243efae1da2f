package io.quorum.client;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** Any number of {@link Tail}s over one stream. */
public interface TailMany extends AutoCloseable {
  /** Begins to follow a partition. If the set has it already, it starts over. */
  void add(String topic, int partition, Start start);

  /** Stops following a partition, and discards its events that were not polled. */
  void remove(String topic, int partition);

  /**
   * Waits for events, and returns all that have arrived. The list is empty if the time passes.
   *
   * @throws QuorumException if this is closed, or once for each partition that fails. The metadata
   *     {@code topic} and {@code partition} then name it, and the others go on.
   */
  List<TailEvent> poll(Duration timeout) throws InterruptedException;

  /** Like {@link Tail#position()}. It stays after a failure, until the partition is removed. */
  Optional<Position> position(String topic, int partition);

  /** Stops reading, and wakes {@link #poll}. */
  @Override
  void close();
}
