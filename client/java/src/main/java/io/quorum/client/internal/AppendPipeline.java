package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import io.quorum.v1.AppendBatchRequest;
import io.quorum.v1.AppendBatchResponse;
import io.quorum.v1.LogServiceGrpc;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Sends batches to one node. There is no linger: while two young requests wait for an answer, the
 * batches of all partitions gather for the next request.
 */
final class AppendPipeline {
  // A node answers one request of a stream at a time.
  private static final int STREAMS = 16;
  // A small request counts only while it is young, so that neither a long round trip nor a
  // partition without a majority limits the others.
  private static final int YOUNG_MAX = 2;
  private static final long YOUNG_MS = 10;
  // A larger request always counts, because many of them would share a slow link, and all be late.
  // The limit still lets one partition fill its window.
  private static final int COUNTED_MAX = Window.BATCHES_MAX;
  private static final int SMALL_REQUEST_BYTES_MAX = 128 << 10;
  private static final int REQUEST_BYTES_MAX = 2 << 20;
  private static final int REQUEST_BATCHES_MAX = 1000;
  // A node ends a stream that is idle for a second. The client ends it first.
  private static final long IDLE_MS = 500;
  // That second includes the upload of every request but the first, so a larger one opens a stream.
  private static final int LATER_REQUEST_BYTES_MAX = 64 << 10;

  /** One attempt to append one batch. */
  static final class Attempt {
    private final TopicPartition place;
    private final long topicId;
    private final AppendBatchRequest.Partition batch;
    private final long deadline;
    private final Consumer<AppendBatchResponse.Committed> onCommit;
    private final Consumer<Failure> onFailure;
    private boolean sent;
    private boolean cancelled;

    Attempt(
        TopicPartition place,
        long topicId,
        AppendBatchRequest.Partition batch,
        long deadline,
        Consumer<AppendBatchResponse.Committed> onCommit,
        Consumer<Failure> onFailure) {
      this.place = place;
      this.topicId = topicId;
      this.batch = batch;
      this.deadline = deadline;
      this.onCommit = onCommit;
      this.onFailure = onFailure;
    }

    boolean isSent() {
      return sent;
    }

    /** Neither consumer is called after this. */
    void cancel() {
      cancelled = true;
    }
  }

  private final Connection connection;
  private final Deque<Attempt> queue = new ArrayDeque<>();
  private final List<AppendStream> streams = new ArrayList<>();
  private final Set<AppendStream> counted = new HashSet<>();
  private final Set<AppendStream> young = new HashSet<>();
  private boolean flushIsDue;
  // The last request had several batches, or ran beside another. A lone writer need not wait.
  private boolean concurrent;

  AppendPipeline(Connection connection) {
    this.connection = connection;
    for (int i = 0; i < STREAMS; i++) {
      streams.add(new AppendStream());
    }
  }

  /** Sends a batch in a call of its own, so that no other batch waits for it. */
  void sendAlone(Attempt attempt) {
    List<Attempt> alone = List.of(attempt);
    long limitMs = limitMs(alone);
    Call.unary(
            connection,
            LogServiceGrpc.getAppendBatchMethod(),
            request(alone, limitMs),
            limitMs,
            answer -> complete(alone, answer),
            failure -> fail(alone, failure))
        .expect(0, limitMs);
  }

  void sendShared(Attempt attempt) {
    queue.add(attempt);
    flushSoon();
  }

  /** Lets the tasks that wait in the loop add their batches first. */
  private void flushSoon() {
    if (!flushIsDue && !queue.isEmpty()) {
      flushIsDue = true;
      if (concurrent) {
        connection.cluster.loop.executeAfterBurst(this::flush);
      } else {
        connection.cluster.loop.execute(this::flush);
      }
    }
  }

  private void flush() {
    flushIsDue = false;
    if (!connection.isUsable()) {
      List<Attempt> stranded = List.copyOf(queue);
      queue.clear();
      fail(stranded, Failure.notSent("the connection to " + connection.address + " was lost"));
    }
    for (AppendStream stream : streams) {
      boolean hasRoom = young.size() < YOUNG_MAX && counted.size() < COUNTED_MAX;
      if (stream.inFlight.isEmpty() && !queue.isEmpty() && hasRoom) {
        stream.send(take());
      }
    }
  }

  private List<Attempt> take() {
    var taken = new ArrayList<Attempt>();
    var places = new HashSet<TopicPartition>();
    long bytes = 0;
    for (var rest = queue.iterator(); rest.hasNext() && taken.size() < REQUEST_BATCHES_MAX; ) {
      Attempt attempt = rest.next();
      int size = attempt.batch.getSerializedSize();
      if (attempt.cancelled) {
        rest.remove();
      } else if (places.add(attempt.place)) {
        // A request may name a partition only once, so its later batches wait in their order.
        if (!taken.isEmpty() && bytes + size > REQUEST_BYTES_MAX) {
          break;
        }
        rest.remove();
        taken.add(attempt);
        bytes += size;
      }
    }
    return taken;
  }

  private static long limitMs(List<Attempt> attempts) {
    long deadline = Time.NEVER;
    for (Attempt attempt : attempts) {
      deadline = Math.min(deadline, attempt.deadline);
    }
    return Math.max(1, deadline - Time.now());
  }

  private AppendBatchRequest request(List<Attempt> attempts, long limitMs) {
    record TopicKey(String name, long id) {}
    var topics = new LinkedHashMap<TopicKey, AppendBatchRequest.Topic.Builder>();
    for (Attempt attempt : attempts) {
      attempt.sent = true;
      topics
          .computeIfAbsent(
              new TopicKey(attempt.place.topic(), attempt.topicId),
              key -> AppendBatchRequest.Topic.newBuilder().setTopic(key.name).setTopicId(key.id))
          .addPartitions(attempt.batch);
    }
    var request = AppendBatchRequest.newBuilder();
    topics.values().forEach(request::addTopics);
    return request
        .setClusterId(connection.cluster.id())
        .setTimeout(Time.nodeTimeout(limitMs))
        .build();
  }

  private void complete(List<Attempt> attempts, AppendBatchResponse answer) {
    var outcomes = new HashMap<TopicPartition, AppendBatchResponse.Partition>();
    for (var topic : answer.getTopicsList()) {
      for (var outcome : topic.getPartitionsList()) {
        outcomes.put(new TopicPartition(topic.getTopic(), outcome.getPartition()), outcome);
      }
    }
    for (Attempt attempt : attempts) {
      var outcome =
          outcomes.getOrDefault(attempt.place, AppendBatchResponse.Partition.getDefaultInstance());
      if (outcome.hasRefused()) {
        fail(List.of(attempt), Failure.of(outcome.getRefused()).with(Failure.Effect.REFUSED));
      } else if (outcome.hasUnknown()) {
        fail(List.of(attempt), Failure.of(outcome.getUnknown()).with(Failure.Effect.UNKNOWN));
      } else if (!outcome.getCommitted().hasBaseOffset()) {
        fail(List.of(attempt), Failure.lost("the response lacks the outcome"));
      } else if (!attempt.cancelled) {
        attempt.onCommit.accept(outcome.getCommitted());
      }
    }
  }

  private void fail(List<Attempt> attempts, Failure failure) {
    connection.cluster.blame(connection, failure);
    for (Attempt attempt : attempts) {
      if (!attempt.cancelled) {
        attempt.onFailure.accept(failure);
      }
    }
  }

  /** Carries one request at a time. The call is open only while it is in use. */
  private final class AppendStream implements Call.Listener<AppendBatchResponse> {
    // Ends the youth of a request, or else an idle call.
    private final EventLoop.Timer timer = connection.cluster.loop.newTimer();
    private List<Attempt> inFlight = List.of();
    private @Nullable Call<AppendBatchRequest, AppendBatchResponse> call;

    void send(List<Attempt> attempts) {
      if (attempts.isEmpty()) {
        return;
      }
      timer.cancel();
      inFlight = attempts;
      long limitMs = limitMs(attempts);
      AppendBatchRequest request = request(attempts, limitMs);
      if (request.getSerializedSize() > LATER_REQUEST_BYTES_MAX) {
        close();
      }
      if (call == null) {
        call = new Call<>(connection, LogServiceGrpc.getAppendStreamMethod(), this);
      }
      counted.add(this);
      concurrent = attempts.size() > 1 || counted.size() > 1;
      if (request.getSerializedSize() <= SMALL_REQUEST_BYTES_MAX) {
        young.add(this);
        timer.set(YOUNG_MS, this::uncount);
      }
      call.send(request);
      call.expect(0, limitMs);
    }

    private void uncount() {
      counted.remove(this);
      young.remove(this);
      flushSoon();
    }

    @Override
    public void onMessage(AppendBatchResponse answer) {
      requireNonNull(call).expectNothing();
      call.requestNext();
      timer.set(IDLE_MS, this::close);
      complete(land(), answer);
      flushSoon();
    }

    @Override
    public void onEnd(@Nullable Failure status) {
      close();
      if (!inFlight.isEmpty()) {
        fail(land(), Call.orEarlyEnd(status));
      }
      flushSoon();
    }

    private List<Attempt> land() {
      List<Attempt> landed = inFlight;
      inFlight = List.of();
      counted.remove(this);
      young.remove(this);
      return landed;
    }

    private void close() {
      timer.cancel();
      if (call != null) {
        call.cancel();
        call = null;
      }
    }
  }
}
