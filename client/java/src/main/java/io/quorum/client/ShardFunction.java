package io.quorum.client;

/** The work of an owner. Calls for one partition never overlap within a member. */
@FunctionalInterface
public interface ShardFunction {
  /**
   * Runs on a thread of its own, and must return soon after the shard has ended. The library never
   * interrupts it, because an interrupt closes file channels. If it returns early, the member keeps
   * the partition.
   *
   * @throws Exception to end the member, or to restart the shard with {@code restartOnError}. Any
   *     {@link Throwable} counts, except a {@link QuorumException} after the shard's end.
   */
  void run(Shard shard) throws Exception;
}
