package io.quorum.client;

/** An append that is in the log. */
public interface Committed {
  /** Returns the name of the topic. */
  String topic();

  /** Returns the index of the partition. */
  int partition();

  /** Returns the offset of the first record. */
  long offset();

  /** Returns the position behind the last record. */
  Position end();
}
