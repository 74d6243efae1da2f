package io.quorum.client.internal;

/** Names one partition. */
record TopicPartition(String topic, int partition) {
  /** Checks the arguments of a user. */
  static TopicPartition checked(String topic, int partition) {
    Checks.atLeast("partition", partition, 0);
    return new TopicPartition(Checks.name("topic", topic), partition);
  }

  @Override
  public String toString() {
    return topic + ":" + partition;
  }
}
