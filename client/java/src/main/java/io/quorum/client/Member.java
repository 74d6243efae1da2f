package io.quorum.client;

/** A member of a group. It rejoins after any outage, until it fails or is closed. */
public interface Member extends AutoCloseable {
  /**
   * Waits until the member has ended, and all its functions have returned.
   *
   * @throws ShardFailedException if a function or a table has ended the member
   * @throws MemberReplacedException if a newer instance has joined with the same id
   * @throws QuorumException for any other lasting error, such as a deleted topic
   */
  void await() throws InterruptedException;

  /**
   * Hands each shard over once its successor has loaded it. The client's timeout limits that. It
   * counts from the return of the last function, or else from one {@code lead.timeout.ms} after the
   * call. Then waits for functions that still run, for at most {@code lead.timeout.ms}, because a
   * shutdown hook must return. A shard's own function may call this, and does not wait. An
   * interrupt ends all shards at once.
   */
  @Override
  void close();
}
