package io.quorum.client;

import com.google.protobuf.ByteString;
import io.quorum.client.internal.Checks;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * One member's ownership of one partition. A shard ends once, and its function must then return.
 *
 * <p>An append returns once the {@link #table()} shows its records. By default it waits as long as
 * the shard lives. If a sent append times out or is interrupted, the shard is lost, because the
 * function could otherwise decide twice. Any failure of a {@link #send} loses it too, so that
 * nothing commits behind a missing record. A lost shard refuses appends with {@link
 * FencedException}. A shard that a rebalance has revoked accepts them until the function returns.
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
   * Sets a key, and waits for the commit. <b>It overwrites the changes of other writers</b>,
   * because fencing stops only earlier owners. Use {@link #compareAndSet} if others write the key.
   */
  @Override
  default Committed put(ByteString key, ByteString value) {
    return Writer.super.put(key, value);
  }

  /**
   * Acts like {@link KV#txn} on the shard's partition, and commits only if this member still owns
   * the shard. It follows the earlier appends, and returns once the table shows its writes. The
   * fence counts among the 128 conditions and writes. The topic must be compacted, and fit the
   * nodes' {@code --table-memory}.
   *
   * @throws ConflictException if a condition was false, so that nothing was written. The table
   *     shows why, so decide again. The shard lives, even with {@code stopAtFailure}.
   * @throws FencedException if nothing was written, because the shard is lost
   * @throws UnknownOutcomeException if the Txn may still commit; the shard is then lost
   */
  List<KV.Entry> txn(Txn txn);

  /**
   * Sets a key if it still has the value {@code old}. This is a {@link #txn}, with its outcomes. A
   * value that has changed and changed back passes. Elections and writes of other keys cause no
   * conflict.
   *
   * @param old the result of {@code table().get(key)}, which is empty if the key is absent
   * @param also further writes of the Txn, without conditions. Each needs a key, and can have no
   *     headers and no timestamp.
   */
  Committed compareAndSet(
      ByteString key, Optional<ByteString> old, ByteString value, NewRecord... also);

  /** Compares and sets a key in UTF-8. */
  default Committed compareAndSet(
      String key, Optional<ByteString> old, ByteString value, NewRecord... also) {
    return compareAndSet(Checks.utf8("key", key), old, value, also);
  }

  /** Compares and sets a key to a value, both in UTF-8. */
  default Committed compareAndSet(
      String key, Optional<ByteString> old, String value, NewRecord... also) {
    return compareAndSet(key, old, Checks.utf8("value", value), also);
  }

  /** Acts like {@link #compareAndSet}, with a tombstone for the key. */
  Committed compareAndDelete(ByteString key, Optional<ByteString> old, NewRecord... also);

  /** Compares and deletes a key in UTF-8. */
  default Committed compareAndDelete(String key, Optional<ByteString> old, NewRecord... also) {
    return compareAndDelete(Checks.utf8("key", key), old, also);
  }

  /**
   * Returns whether the shard lives and the member's lease holds. This reads the clock, so it is
   * right even just after a garbage collection. Check it before each effect outside the log. It
   * does not exclude a second owner after a later pause, or if {@code lead.grace.ms} is below
   * {@code lead.timeout.ms}, so also pass the {@link #token()}.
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
