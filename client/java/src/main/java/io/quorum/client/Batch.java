package io.quorum.client;

import java.time.Duration;
import java.util.List;

/** Consecutive records of one partition, for a {@link BatchHandler}. */
public interface Batch {
  /** Returns the index of the partition. */
  int partition();

  /** Returns at least one record, by rising offset. */
  List<TailEvent.Entry> entries();

  /**
   * Returns the fencing token, which rises with each grant of the partition. A frozen member may
   * finish its batch beside its successor, so an effect needs the token, or must be idempotent.
   */
  Token token();

  /**
   * Returns false once the member has lost the partition, so that its position can no longer be
   * stored. A rebalance or a {@code close} waits for the handler, and is no loss.
   */
  boolean held();

  /** Waits until the member has lost the partition. Returns false if the time passes first. */
  boolean awaitLoss(Duration timeout) throws InterruptedException;
}
