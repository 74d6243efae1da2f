package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.protobuf.ByteString;
import io.quorum.client.Batch;
import io.quorum.client.BatchHandler;
import io.quorum.client.TailEvent;
import io.quorum.client.Token;
import io.quorum.v1.ConsumeRequest;
import io.quorum.v1.ConsumeResponse;
import io.quorum.v1.RecordBatch;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * The partitions of a consumer. It calls the handler with their batches, and keeps the answers.
 *
 * <p>A partition has one call of the handler at a time, also across grants, and a call starts only
 * under a lease. A grant keeps its last answers until the node reports it as lost, because a node
 * may die before it has stored them.
 */
final class Grants {
  // The node keeps no more of a handler's error.
  private static final int MESSAGE_LENGTH_MAX = 1024;
  private static final ThreadLocal<Grants> CURRENT = new ThreadLocal<>();

  interface Listener {
    long timeoutMs();

    String nameOf(int partition);

    void onAnswer();

    void onLeaseOver();

    void onReturned();

    void onHang(int partition, TimeoutException hang);
  }

  private final class Grant {
    final TopicPartition place;
    final Token token;
    // While the handler runs, it has the first of these.
    final Deque<ConsumeResponse.Batch> unanswered = new ArrayDeque<>();
    final CountDownLatch lost = new CountDownLatch(1);
    // One thread takes all batches, because handlers keep connections by thread.
    final ExecutorService thread;
    final EventLoop.Timer slow = loop.newTimer();
    final EventLoop.Timer hang = loop.newTimer();
    String ack = "";
    // Has the grant's `failed` or `returned`. Later batches get no answer.
    @Nullable ConsumeRequest refusal;
    boolean revoked;

    Grant(ConsumeResponse.Batch batch) {
      place = new TopicPartition(topic, batch.getPartition());
      token = new Token(batch.getLeaderEpoch(), batch.getToken());
      String name = "quorum-consume-" + place;
      thread = Executors.newSingleThreadExecutor(task -> EventLoop.daemon(name, task));
    }

    boolean isLost() {
      return lost.getCount() == 0;
    }

    boolean isHeld() {
      // In this order, because a grant is lost before a lapsed lease is renewed.
      return leaseHolds() && !isLost();
    }

    boolean isRunning() {
      return equals(running.get(place.partition()));
    }
  }

  private record Records(Grant grant, List<TailEvent.Entry> entries) implements Batch {
    @Override
    public int partition() {
      return grant.place.partition();
    }

    @Override
    public Token token() {
      return grant.token;
    }

    @Override
    public boolean held() {
      return grant.isHeld();
    }

    @Override
    public boolean awaitLoss(Duration timeout) throws InterruptedException {
      return grant.lost.await(Checks.waitNanos(timeout), NANOSECONDS);
    }
  }

  private final EventLoop loop;
  private final String topic;
  private final BatchHandler handler;
  private final Listener listener;
  private final EventLoop.Timer leaseTimer;
  private final Map<Integer, Grant> grants = new HashMap<>();
  private final Map<Integer, Grant> running = new HashMap<>();
  // The last failure of each partition's handler.
  private final Map<Integer, Throwable> failures = new HashMap<>();
  // The grants with an answer that no request has yet.
  private final Set<Grant> answered = new HashSet<>();
  private volatile long leaseEnd;
  private boolean leaving;

  /** Any thread may make the object. */
  Grants(EventLoop loop, String topic, BatchHandler handler, Listener listener) {
    this.loop = loop;
    this.topic = topic;
    this.handler = handler;
    this.listener = listener;
    leaseTimer = loop.newTimer();
  }

  void accept(ConsumeResponse response, OptionalLong newLeaseEnd) {
    named(response.getLostList()).forEach(this::drop);
    var changed = new ArrayList<Grant>();
    newLeaseEnd.ifPresent(end -> changed.addAll(renew(end)));
    for (ConsumeResponse.Batch batch : response.getBatchesList()) {
      Grant grant = grantOf(batch);
      if (grant.refusal == null) {
        grant.unanswered.add(batch);
        changed.add(grant);
      }
    }
    for (Grant grant : named(response.getRevokedList())) {
      expectReturn(grant);
      grant.revoked = true;
      changed.add(grant);
    }
    changed.forEach(grant -> advance(grant.place.partition()));
  }

  void fill(ConsumeRequest.Builder request, boolean isFirst) {
    request.setLeave(leaving);
    for (Grant grant : isFirst ? grants.values() : answered) {
      if (!grant.ack.isEmpty()) {
        request.addAcks(grant.ack);
      }
      if (grant.refusal != null) {
        request.mergeFrom(grant.refusal);
      }
      if (isFirst) {
        grant.unanswered.forEach(batch -> request.addRunning(batch.getAck()));
      }
    }
    answered.clear();
  }

  boolean isEmpty() {
    return grants.isEmpty();
  }

  boolean hasHandlers() {
    return !running.isEmpty();
  }

  boolean isLeaving() {
    return leaving;
  }

  /** Any thread may ask. */
  boolean leaseHolds() {
    return Time.now() < leaseEnd;
  }

  /** Whether the caller is a handler, which must not wait for its member. Any thread may ask. */
  boolean includeCaller() {
    return equals(CURRENT.get());
  }

  @Nullable Throwable failureOf(int partition) {
    return failures.get(partition);
  }

  void leave() {
    leaving = true;
    grants.keySet().forEach(this::advance);
  }

  /** Gives each unanswered batch back, once its handler has ended. */
  void cancelAll() {
    for (Grant grant : grants.values()) {
      if (!grant.unanswered.isEmpty()) {
        cancel(grant);
        advance(grant.place.partition());
      }
    }
  }

  void close() {
    leaseTimer.cancel();
    List.copyOf(grants.values()).forEach(this::drop);
  }

  private List<Grant> named(List<ConsumeResponse.Grant> names) {
    var found = new ArrayList<Grant>();
    for (ConsumeResponse.Grant name : names) {
      Grant grant = grants.get(name.getPartition());
      if (grant != null && grant.token.offset() == name.getToken()) {
        found.add(grant);
      }
    }
    return found;
  }

  private Grant grantOf(ConsumeResponse.Batch batch) {
    Grant older = grants.get(batch.getPartition());
    if (older != null && older.token.offset() != batch.getToken()) {
      drop(older);
    }
    return grants.computeIfAbsent(batch.getPartition(), _ -> new Grant(batch));
  }

  private void drop(Grant grant) {
    grants.remove(grant.place.partition());
    answered.remove(grant);
    cancel(grant);
    grant.thread.shutdown();
  }

  private void cancel(Grant grant) {
    expectReturn(grant);
    grant.lost.countDown();
  }

  // The lease.

  /** Returns the grants that may have waited for the lease. */
  private Collection<Grant> renew(long end) {
    boolean hadLease = checkLease();
    // On a slow link, a lease that is over arrives behind the batch that waits for it.
    if (hadLease || end > Time.now()) {
      leaseEnd = end;
      leaseTimer.set(end - Time.now(), this::expire);
    }
    return hadLease ? List.of() : grants.values();
  }

  /** The timer is late after a pause of the process. */
  private boolean checkLease() {
    boolean holds = leaseHolds();
    if (!holds && leaseTimer.isSet()) {
      expire();
    }
    return holds;
  }

  private void expire() {
    leaseTimer.cancel();
    leaseEnd = 0;
    if (running.values().stream().anyMatch(grant -> !grant.isLost())) {
      Log.write(
          Level.WARNING,
          "consume " + topic + ": the lease has expired, so the running batches will come again");
    }
    cancelAll();
    listener.onLeaseOver();
  }

  // The handler.

  private void advance(int partition) {
    Grant grant = grants.get(partition);
    if (grant == null || grant.unanswered.isEmpty() || grant.isRunning()) {
      return;
    }
    ConsumeResponse.Batch batch = grant.unanswered.element();
    if (grant.revoked || grant.isLost() || leaving) {
      refuse(grant, ConsumeRequest.newBuilder().addReturned(batch.getAck()));
    } else if (!running.containsKey(partition) && leaseHolds()) {
      running.put(partition, grant);
      grant.thread.execute(() -> handle(grant, batch));
      long timeoutMs = listener.timeoutMs();
      grant.slow.set(timeoutMs, () -> warnOfSlow(partition, batch.getNextOffset(), timeoutMs));
    }
  }

  private void refuse(Grant grant, ConsumeRequest.Builder refusal) {
    grant.refusal = refusal.build();
    grant.unanswered.clear();
    noteAnswer(grant);
  }

  private void noteAnswer(Grant grant) {
    answered.add(grant);
    listener.onAnswer();
  }

  /** Runs in the grant's thread. */
  private void handle(Grant grant, ConsumeResponse.Batch batch) {
    CURRENT.set(this);
    try {
      var entries = new ArrayList<TailEvent.Entry>();
      for (RecordBatch part : batch.getRecordBatchesList()) {
        part.getRecordsList().forEach(one -> entries.add(Cursor.entry(grant.place, part, one)));
      }
      handler.handle(new Records(grant, Collections.unmodifiableList(entries)));
      loop.execute(() -> onReturned(grant, null, ""));
    } catch (Throwable thrown) {
      String text = textOf(thrown);
      loop.execute(() -> onReturned(grant, thrown, text));
    } finally {
      CURRENT.remove();
    }
  }

  private void onReturned(Grant grant, @Nullable Throwable thrown, String text) {
    int partition = grant.place.partition();
    var _ = checkLease();
    running.remove(partition);
    grant.slow.cancel();
    grant.hang.cancel();
    if (thrown == null && !grant.isLost()) {
      grant.ack = grant.unanswered.remove().getAck();
      failures.remove(partition);
      noteAnswer(grant);
    } else if (thrown != null && !grant.isLost()) {
      failures.put(partition, thrown);
      var refusal = ConsumeRequest.newBuilder();
      refusal
          .addFailedBuilder()
          .setAck(grant.unanswered.element().getAck())
          .setBlameless(thrown instanceof InterruptedException)
          .setMessageBytes(ByteString.copyFromUtf8(text));
      refuse(grant, refusal);
    }
    advance(partition);
    listener.onReturned();
  }

  private static String textOf(Throwable thrown) {
    try {
      String text = thrown.toString();
      return text.substring(0, Math.min(text.length(), MESSAGE_LENGTH_MAX));
    } catch (RuntimeException e) {
      // The partition would otherwise wait for this handler permanently.
      return thrown.getClass().getName();
    }
  }

  private void warnOfSlow(int partition, long nextOffset, long timeoutMs) {
    String text =
        ("%s: the batch up to offset %d is still running after %d ms, so a stop or a rebalance may"
                + " repeat it; if the handler needs that long, raise the group's lead.timeout.ms")
            .formatted(listener.nameOf(partition), nextOffset - 1, timeoutMs);
    Log.write(Level.WARNING, text);
  }

  private void expectReturn(Grant grant) {
    if (grant.isRunning() && !grant.revoked && !grant.isLost()) {
      long timeoutMs = listener.timeoutMs();
      String text =
          "the handler still runs " + timeoutMs + " ms after its partition was asked back";
      grant.hang.set(
          timeoutMs, () -> listener.onHang(grant.place.partition(), new TimeoutException(text)));
    }
  }
}
