package io.quorum.client;

/**
 * The work of a consumer. It gets the batches of one partition in order, and those of different
 * partitions concurrently.
 */
@FunctionalInterface
public interface BatchHandler {
  /**
   * Processes a batch. Returning stores the position behind it, and nothing else does. {@link
   * ConsumeOptions.Builder#storeInterval} may delay that. Each partition has a thread of its own,
   * which the library never interrupts.
   *
   * @throws Exception to get the records again after a pause of 0.1 s to 10 s. The batches then
   *     start at one record and double, so a bad record ends up failing alone. A stored batch
   *     resets the pause.
   */
  void handle(Batch batch) throws Exception;
}
