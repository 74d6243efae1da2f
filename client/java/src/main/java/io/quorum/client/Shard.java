package io.quorum.client;

import java.time.Duration;

/**
 * One member's ownership of one partition. A shard ends once, and its function must then return.
 *
 * <p>An append returns once the {@link #table()} shows its records. By default it waits as long as
 * the shard lives. If a sent append times out or is interrupted, the shard is lost, because the
 * function could otherwise decide twice. A lost shard refuses appends with {@link FencedException}.
 * A shard that a rebalance has revoked accepts them until the function returns.
 */
public interface Shard extends Writer {
  /** Returns the index of the partition. */
  int partition();

  /** Returns the fencing token, which rises with each grant of the partition. */
  Token token();

  /**
   * Returns the partition's rows. They include all records of earlier owners, and follow the log.
   *
   * @throws IllegalStateException if the member has the option {@code noTable}
   */
  TableView table();

  /**
   * Returns whether the shard lives and the member's lease holds. This reads the clock, so it is
   * right even just after a garbage collection. Check it before each effect outside the log. It
   * excludes a second owner only if {@code lead.grace.ms} equals {@code lead.timeout.ms}, so also
   * pass the {@link #token()}.
   */
  boolean held();

  /**
   * Acts like {@link Producer#flush()}. When the function returns, the member also waits for its
   * sends, and logs the failures that the function has not picked up.
   */
  void flush();

  /** Returns whether the shard was revoked or lost. */
  boolean ended();

  /** Waits until the shard is revoked or lost. */
  void awaitEnd() throws InterruptedException;

  /** Waits until the shard is revoked or lost. Returns false if the time passes first. */
  boolean awaitEnd(Duration timeout) throws InterruptedException;
}
