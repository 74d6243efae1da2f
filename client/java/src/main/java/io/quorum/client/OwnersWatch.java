package io.quorum.client;

import java.time.Duration;
import java.util.Optional;

/** Follows the owners of a group, through any outage. */
public interface OwnersWatch extends AutoCloseable {
  /**
   * Waits for a state that was not polled yet, and returns the newest. The first call returns at
   * once. The result is empty if the time passes.
   *
   * @throws QuorumException if the watch has failed or is closed
   */
  Optional<Owners> poll(Duration timeout) throws InterruptedException;

  /** Stops watching, and wakes {@link #poll}. */
  @Override
  void close();
}
