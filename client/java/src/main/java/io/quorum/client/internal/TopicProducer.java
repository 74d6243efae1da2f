package io.quorum.client.internal;

import io.quorum.client.Producer;
import io.quorum.client.Writer;
import io.quorum.v1.TopicDescription;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** The {@link Producer}. Any thread may call this class. */
final class TopicProducer implements Producer, Resource {
  private static final long BUFFER_BYTES = 32 << 20;

  private final ClientCore client;
  private final TopicDescription topic;
  private final AppendBuffer buffer = new AppendBuffer(BUFFER_BYTES);
  private final Map<Integer, Sequencer> sequencers = new ConcurrentHashMap<>();

  TopicProducer(ClientCore client, TopicDescription topic) {
    this.client = client;
    this.topic = topic.toBuilder().clearPartitions().build();
  }

  @Override
  public int partitions() {
    return topic.getPartitionCount();
  }

  @Override
  public Writer partition(int index) {
    if (index < 0 || index >= partitions()) {
      throw new IllegalArgumentException(
          "partition must be 0 to %d in %s, but is %d"
              .formatted(partitions() - 1, topic.getName(), index));
    }
    Sequencer sequencer = sequencers.computeIfAbsent(index, this::newSequencer);
    return new PartitionWriter(client.loop, sequencer, buffer, client.timeoutMs);
  }

  @Override
  public void flush() {
    client.loop.checkNotInCallback();
    buffer.flush();
  }

  @Override
  public void close() {
    client.loop.checkNotInCallback();
    Failure closed = Failure.closed("producer");
    buffer.close(closed);
    try {
      buffer.flush();
    } finally {
      client.loop.execute(() -> abort(closed));
    }
  }

  @Override
  public void abort(Failure cause) {
    buffer.close(cause);
    sequencers.values().forEach(sequencer -> sequencer.close(cause));
    client.forget(this);
  }

  private Sequencer newSequencer(int index) {
    var place = new TopicPartition(topic.getName(), index);
    return new Sequencer(client.cluster, place, topic.getTopicId(), null, null);
  }
}
