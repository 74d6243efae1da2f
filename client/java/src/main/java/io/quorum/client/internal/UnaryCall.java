package io.quorum.client.internal;

import com.google.protobuf.MessageLite;
import io.grpc.MethodDescriptor;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A call with all its attempts. A subclass builds and reads messages. */
abstract class UnaryCall<Q, R> {
  /** One attempt at one node. */
  interface Attempt {
    Connection connection();

    /** False while the attempt waits for its batch, so that it can have no effect. */
    boolean isSent();

    /** Ends the attempt without telling its consumers. */
    void cancel();
  }

  private final Cluster cluster;
  private final MethodDescriptor<Q, R> method;
  private final Retry retry;
  private final EventLoop.Timer timer;
  private @Nullable CallGroup group;
  // Only the first attempt takes a hint.
  private LeaderHints.@Nullable Key key;
  private @Nullable BatchMethod<Q, R> gathered;
  private int hintedNode;
  private boolean repeats = true;
  private long deadline;
  private Consumer<R> onAnswer = answer -> {};
  private Consumer<Failure> onFailure = failure -> {};
  private @Nullable Attempt attempt;
  private boolean inDoubt;
  private boolean ended;

  /** Any thread may make the object. */
  UnaryCall(Cluster cluster, MethodDescriptor<Q, R> method) {
    this(cluster, method, Retry.ATTEMPT_MS);
  }

  UnaryCall(Cluster cluster, MethodDescriptor<Q, R> method, long firstAttemptMs) {
    this.cluster = cluster;
    this.method = method;
    retry = new Retry(cluster, firstAttemptMs);
    timer = cluster.loop.newTimer();
  }

  abstract Q request(String clusterId, com.google.protobuf.Duration timeout);

  /** Returns the failure inside an answer, if the method has any. */
  @Nullable Failure failureIn(R answer) {
    return null;
  }

  /** Whether the call changes the cluster, so that its outcome can be unknown. */
  boolean isChange() {
    return false;
  }

  /** Whether an earlier attempt may have taken effect. */
  final boolean isInDoubt() {
    return inDoubt;
  }

  /** The answer to one attempt can also tell about the earlier ones. */
  boolean isInDoubtAfter(Failure failure) {
    return inDoubt
        || (failure.effect() == Failure.Effect.UNKNOWN
            && Set.of("", "REQUEST_TIMED_OUT", "COMMIT_UNKNOWN", "INTERNAL")
                .contains(failure.reason()));
  }

  /** Whether another attempt is safe, and could settle the outcome. */
  boolean mayRetry(Failure failure) {
    return true;
  }

  /** The time for which a node may hold an attempt on purpose, so that it is not late. */
  long dueMs() {
    return 0;
  }

  /** Returns the partition's leader, 0 if it is unknown, or -1 if the call needs none. */
  int takeLeaderId() {
    return -1;
  }

  /** Returns the failure that the call is retrying, if any. */
  final @Nullable Failure obstacle() {
    return ended ? null : retry.obstacle();
  }

  /** Lets the call end with a group, if there is one. This must precede the start. */
  final UnaryCall<Q, R> within(@Nullable CallGroup group) {
    this.group = group;
    return this;
  }

  /** Prefers the leader of a key, if there is one. This must precede the start. */
  final UnaryCall<Q, R> toLeaderOf(LeaderHints.@Nullable Key key) {
    this.key = key;
    return this;
  }

  /** Lets small attempts share a Batch with those of other calls. This must precede the start. */
  final UnaryCall<Q, R> gatheredAs(@Nullable BatchMethod<Q, R> gathered) {
    this.gathered = gathered;
    return this;
  }

  /** Allows only one attempt. This must precede the start. */
  final UnaryCall<Q, R> once() {
    repeats = false;
    return this;
  }

  /** Makes the call from a user's thread. */
  final R await(long timeoutMs) {
    var outcome = new Outcome<R>();
    cluster.loop.execute(() -> start(timeoutMs, outcome::succeed, outcome::fail));
    return outcome.await(() -> cluster.loop.execute(() -> fail(Failure.interrupted())));
  }

  /** Like {@link #await}, but sends nothing if the outcome could only be unknown. */
  final R awaitUntil(long deadline) {
    if (Thread.currentThread().isInterrupted()) {
      throw Failure.interrupted().toRefusal();
    } else if (Time.now() >= deadline) {
      throw Failure.timedOut().toRefusal();
    }
    return await(deadline - Time.now());
  }

  final void start(long timeoutMs, Consumer<R> onAnswer, Consumer<Failure> onFailure) {
    this.onAnswer = onAnswer;
    this.onFailure = onFailure;
    deadline = Time.now() + timeoutMs;
    timer.set(timeoutMs, this::onTimeout);
    if (group != null) {
      group.add(this);
    }
    if (!ended) {
      route();
    }
  }

  /** Gives a running call at most this much more time. */
  final void limit(long timeoutMs) {
    if (Time.now() + timeoutMs < deadline) {
      deadline = Time.now() + timeoutMs;
      timer.set(timeoutMs, this::onTimeout);
    }
  }

  private void route() {
    int leaderId = takeLeaderId();
    int hint = key != null ? cluster.hints.leaderOf(key) : 0;
    key = null;
    cluster.route(
        Math.max(leaderId, hint),
        connection -> send(connection, leaderId, hint != 0 && connection.nodeId == hint),
        this::onAttemptFailed);
  }

  private void send(Connection connection, int leaderId, boolean hinted) {
    if (ended) {
      return;
    }
    hintedNode = hinted ? connection.nodeId : 0;
    boolean forwarded = leaderId >= 0 && connection.nodeId != leaderId;
    long attemptMs = hinted ? retry.hintedAttemptMs() : retry.attemptMs(forwarded);
    long limitMs = Math.min(attemptMs, deadline - Time.now());
    Consumer<Failure> onFailed =
        failure -> {
          if (failure.isRetryable()) {
            doubtHint();
          }
          cluster.blame(connection, failure);
          onAttemptFailed(failure);
        };
    Consumer<R> onAnswered =
        answer -> {
          Failure failure = failureIn(answer);
          if (failure != null) {
            onFailed.accept(failure);
          } else {
            cancel();
            onAnswer.accept(answer);
          }
        };
    Q request = request(cluster.id(), Time.nodeTimeout(hinted ? limitMs / 2 : limitMs));
    if (gathered != null
        && ((MessageLite) request).getSerializedSize() <= CallGatherer.REQUEST_BYTES_MAX) {
      attempt = connection.gatherer().send(gathered, request, limitMs, onAnswered, onFailed);
    } else {
      Call<Q, R> call = Call.unary(connection, method, request, limitMs, onAnswered, onFailed);
      attempt = call;
      call.expect(dueMs(), limitMs);
    }
  }

  private void doubtHint() {
    if (hintedNode != 0) {
      cluster.hints.doubt(hintedNode);
    }
  }

  private void onAttemptFailed(Failure failure) {
    attempt = null;
    inDoubt = isInDoubtAfter(failure);
    if (!ended && (!repeats || !mayRetry(failure) || !retry.schedule(failure, this::route))) {
      fail(failure);
    }
  }

  private void onTimeout() {
    // Otherwise, calls with a short timeout would all go to one frozen node behind a proxy.
    if (attempt != null && attempt.isSent()) {
      doubtHint();
      cluster.blame(attempt.connection(), Failure.timedOut());
    }
    fail(retry.timeout());
  }

  final void fail(Failure cause) {
    if (!ended) {
      boolean unknown = isChange() && (inDoubt || (attempt != null && attempt.isSent()));
      cancel();
      onFailure.accept(cause.with(unknown ? Failure.Effect.UNKNOWN : Failure.Effect.REFUSED));
    }
  }

  /** Ends the call without telling its consumers. */
  final void cancel() {
    ended = true;
    timer.cancel();
    retry.cancel();
    if (group != null) {
      group.remove(this);
    }
    if (attempt != null) {
      attempt.cancel();
    }
  }
}
