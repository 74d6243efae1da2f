package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.Committed;
import io.quorum.client.ConflictException;
import io.quorum.client.KeyState;
import io.quorum.client.NewRecord;
import io.quorum.client.Position;
import io.quorum.client.Producer;
import io.quorum.client.ProducerOptions;
import io.quorum.client.RefusedException;
import io.quorum.client.Writer;
import io.quorum.v1.TopicDescription;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** The {@link Producer}. Any thread may call this class. */
final class TopicProducer implements Producer, Resource {
  private static final Failure CLOSED = Failure.closed("producer");

  final AppendBuffer buffer;
  private final ClientCore client;
  private final TopicDescription topic;
  private final boolean stopAtFailure;
  private final Map<Integer, Sequencer> sequencers = new ConcurrentHashMap<>();
  private final AtomicBoolean warnedOfGrowth = new AtomicBoolean();
  private volatile boolean hashesKeys;

  TopicProducer(ClientCore client, TopicDescription topic, ProducerOptions options) {
    this.client = client;
    this.topic = topic.toBuilder().clearPartitions().build();
    buffer = new AppendBuffer(topic.getName(), options.bufferBytes(), client.loop::callbackExits);
    stopAtFailure = options.stopAtFailure();
  }

  @Override
  public int partitions() {
    return topic.getPartitionCount();
  }

  @Override
  public Writer partition(int index) {
    return partition(index, null);
  }

  private Writer partition(int index, AppendBuffer.@Nullable Scope scope) {
    if (index < 0 || index >= partitions()) {
      throw new IllegalArgumentException(
          "partition must be 0 to %d in %s, but is %d"
              .formatted(partitions() - 1, topic.getName(), index));
    }
    return writer(index, scope);
  }

  @Override
  public Writer partitionFor(ByteString key) {
    return writer(place(key), null);
  }

  private int place(ByteString key) {
    hashesKeys = true;
    return Partitioner.partitionIn(topic, requireNonNull(key, "key"), partitions());
  }

  @Override
  public Committed compareAndSet(KeyState state, ByteString value, NewRecord... also) {
    return update(state, NewRecord.of(requireNonNull(state, "state").key(), value), also, null);
  }

  @Override
  public Committed compareAndDelete(KeyState state, NewRecord... also) {
    return update(state, NewRecord.tombstone(requireNonNull(state, "state").key()), also, null);
  }

  @Override
  public Producer scope() {
    return new Scoped();
  }

  @Override
  public void flush() {
    client.loop.checkNotInCallback();
    buffer.flush();
  }

  @Override
  public void close() {
    client.loop.checkNotInCallback();
    buffer.close(CLOSED);
    try {
      buffer.flush();
    } finally {
      client.forget(this);
      client.loop.execute(() -> abort(CLOSED));
    }
  }

  /** The client keeps the producer, so that each of its closes reports a failed send. */
  @Override
  public void abort(Failure cause) {
    buffer.close(cause);
    sequencers.values().forEach(sequencer -> sequencer.close(cause));
  }

  /** The producer keeps its partition count, because the order of each key depends on that. */
  void warnIfOutgrown(Values.Key state) {
    if (hashesKeys
        && state.position().topicId() == topic.getTopicId()
        && state.hashedOver() > partitions()
        && !warnedOfGrowth.getAndSet(true)) {
      Log.write(
          Level.WARNING,
          ("topic %s has grown from %d to %d partitions; reopen its producer, because a get does"
                  + " not find the keys that it places by the old count")
              .formatted(topic.getName(), partitions(), state.hashedOver()));
    }
  }

  private void checkAlso(KeyState state, NewRecord record) {
    ByteString key = Checks.keyOfAlso(record);
    if (state instanceof Values.Key read && read.hashedOver() > 0) {
      int home = Partitioner.partitionIn(topic, key, read.hashedOver());
      if (home != state.partition()) {
        String text =
            ("a key of also belongs to partition %d, but the batch goes to %d, where a get would"
                    + " not find it; keep such keys in one partition, and name it in each get")
                .formatted(home, state.partition());
        throw Failure.local(Status.Code.INVALID_ARGUMENT, "INVALID_REQUEST", text).toRefusal();
      }
    }
  }

  private Committed update(
      KeyState state, NewRecord first, NewRecord[] also, AppendBuffer.@Nullable Scope scope) {
    var records = new ArrayList<>(List.of(first));
    for (NewRecord record : requireNonNull(also, "also")) {
      checkAlso(state, record);
      records.add(record);
    }
    if (!state.topic().equals(topic.getName())) {
      throw new IllegalArgumentException(
          "state is of %s, and the producer of %s".formatted(state.topic(), topic.getName()));
    }
    Position read = state.position();
    if (read.topicId() != 0 && read.topicId() != topic.getTopicId()) {
      String text = "the topic was replaced between opening the producer and getting the state";
      throw Failure.local(Status.Code.FAILED_PRECONDITION, "TOPIC_REPLACED", text).toRefusal();
    }
    try {
      // The topic may have grown since this producer was opened.
      return writer(state.partition(), scope)
          .appendAndWait(new Condition(read.offset(), true, read.lastEpoch()), records);
    } catch (RefusedException e) {
      boolean unmet = Condition.isUnmet(e.reason());
      String message = requireNonNull(e.getMessage());
      throw unmet ? new ConflictException(message, e.code(), e.reason(), e.metadata()) : e;
    }
  }

  private PartitionWriter writer(int index, AppendBuffer.@Nullable Scope scope) {
    Sequencer sequencer = sequencers.computeIfAbsent(index, this::newSequencer);
    return new PartitionWriter(client, sequencer, buffer, scope, client.timeoutMs);
  }

  private Sequencer newSequencer(int index) {
    var place = new TopicPartition(topic.getName(), index);
    return new Sequencer(client, place, topic.getTopicId(), null, null, stopAtFailure);
  }

  private final class Scoped implements Producer {
    private final AppendBuffer.Scope scope = buffer.new Scope();

    @Override
    public int partitions() {
      return TopicProducer.this.partitions();
    }

    @Override
    public Writer partition(int index) {
      return TopicProducer.this.partition(index, scope);
    }

    @Override
    public Writer partitionFor(ByteString key) {
      return writer(place(key), scope);
    }

    @Override
    public Committed compareAndSet(KeyState state, ByteString value, NewRecord... also) {
      return update(state, NewRecord.of(requireNonNull(state, "state").key(), value), also, scope);
    }

    @Override
    public Committed compareAndDelete(KeyState state, NewRecord... also) {
      return update(state, NewRecord.tombstone(requireNonNull(state, "state").key()), also, scope);
    }

    @Override
    public Producer scope() {
      return new Scoped();
    }

    @Override
    public void flush() {
      client.loop.checkNotInCallback();
      scope.flush();
    }

    @Override
    public void close() {
      client.loop.checkNotInCallback();
      scope.close();
      scope.flush();
    }
  }
}
