package io.quorum.client.internal;

import io.grpc.Status;
import io.quorum.client.LeadOptions;
import io.quorum.v1.LeadRequest;
import io.quorum.v1.LeadResponse;
import io.quorum.v1.LeadServiceGrpc;
import java.security.SecureRandom;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** A member's Lead stream: it joins, sends heartbeats, and rejoins after each failure. */
final class LeadSession implements Call.Listener<LeadResponse> {
  private static final int SILENT_STREAMS_MAX = 3;
  private static final long JOIN_MS_MAX = 20_000;

  interface Listener {
    LeadRequest.Join.Builder newJoin();

    /** Gets all messages except {@code alive}. */
    void onMessage(LeadResponse message);

    void onLease(long until);

    void onDisconnected();

    /** Whether the member has asked to leave, so that the stream may end with OK. */
    boolean isLeaving();

    /** The session has stopped, and may be started again. */
    void onLeft();

    void onFailure(Failure failure);
  }

  private final Cluster cluster;
  private final Listener listener;
  private final Retry retry;
  private final EventLoop.Timer heart;
  // Closing a stream tells the coordinator that the member has ended. So silent streams stay open
  // until a newer one has joined. The newest is last.
  private final Deque<Call<LeadRequest, LeadResponse>> streams = new ArrayDeque<>();
  // The send time of each unanswered heartbeat, by its number.
  private final NavigableMap<Long, Long> heartbeats = new TreeMap<>();
  private boolean running;
  private boolean joined;
  private boolean joinHadNoForward;
  private long noForwardUntil;
  private long joinMs = Retry.ATTEMPT_MS;
  private long timeoutMs;
  private long intervalMs;
  private long lastNumber;
  private long answeredSentAt;
  private LeadResponse.@Nullable Unowned unowned;

  LeadSession(Cluster cluster, Listener listener) {
    this.cluster = cluster;
    this.listener = listener;
    retry = new Retry(cluster);
    heart = cluster.loop.newTimer();
  }

  /** Returns the fields of a join that stay the same for one member. */
  static LeadRequest.Join newIdentity(String topic, LeadOptions options) {
    return LeadRequest.Join.newBuilder()
        .setTopic(topic)
        .setName(options.group())
        .setMember(options.member().orElseGet(LeadSession::newMemberId))
        .setInstance(new SecureRandom().nextLong() | 1)
        .setAddress(options.address())
        .build();
  }

  static String newMemberId() {
    String host = Objects.toString(System.getenv("HOSTNAME"), "java");
    long random = new SecureRandom().nextLong() >>> 16;
    return "%.60s-%d-%012x".formatted(host, ProcessHandle.current().pid(), random);
  }

  void start() {
    running = true;
    cluster.acquire(connection -> join(connection, Time.now() < noForwardUntil), this::rejoin);
  }

  void stop() {
    running = false;
    joined = false;
    retry.cancel();
    heart.cancel();
    closeStreams(0);
  }

  boolean isJoined() {
    return joined;
  }

  /** Whether the coordinator may yet answer a request of this time, as on a slow link. */
  boolean mayStillAnswer(long sentAt) {
    return running && answeredSentAt <= sentAt;
  }

  /** Explains why the first join takes so long. */
  Failure timeout() {
    return retry.timeout();
  }

  /** Returns the failure that the session is retrying, if any. */
  @Nullable Failure obstacle() {
    return running ? retry.obstacle() : null;
  }

  /** Returns the partition that the last {@code alive} of an open stream has named, if any. */
  LeadResponse.@Nullable Unowned unowned() {
    return joined ? unowned : null;
  }

  /** Drops the request between two streams. */
  void send(LeadRequest.Builder request) {
    if (joined) {
      streams.getLast().send(request.build());
    }
  }

  @Override
  public void onMessage(LeadResponse message) {
    streams.getLast().requestNext();
    if (!joined && !message.hasJoined()) {
      streams.getLast().abort(Failure.lost("the stream did not begin with `joined`"));
    } else if (message.hasAlive()) {
      LeadResponse.Alive alive = message.getAlive();
      unowned = alive.hasUnowned() ? alive.getUnowned() : null;
      onAlive(alive.getNumber());
    } else {
      if (!joined) {
        onJoined(message.getJoined());
      }
      listener.onMessage(message);
    }
  }

  @Override
  public void onEnd(@Nullable Failure status) {
    Connection connection = streams.getLast().connection;
    boolean wasJoined = joined;
    joined = false;
    heart.cancel();
    if (status == null && wasJoined && listener.isLeaving()) {
      stop();
      listener.onLeft();
      return;
    }
    Failure failure = Call.orEarlyEnd(status);
    if (!wasJoined && joinHadNoForward && failure.is("NOT_LEADER") && connection.isUsable()) {
      join(connection, false);
      return;
    }
    boolean timedOut = failure.code() == Status.Code.DEADLINE_EXCEEDED;
    if (timedOut || connection.silent) {
      // A node that is cut off from its peers answers probes, but would hold the join while the
      // lease runs out. With no_forward it refuses at once.
      noForwardUntil = Time.now() + timeoutMs / 3;
    }
    if (timedOut && !wasJoined) {
      // A coordinator that is merely slow must get the time to check the claims.
      joinMs = Math.min(2 * joinMs, JOIN_MS_MAX);
    } else if (failure.is("MEMBER_EXPIRED")) {
      // The late join of a silent stream may have won. The member must be back within the grace.
      retry.reset();
    } else if (failure.code() == Status.Code.RESOURCE_EXHAUSTED && failure.reason().isEmpty()) {
      failure = Failure.lost(failure.toString());
    }
    cluster.blame(connection, failure);
    rejoin(failure);
  }

  private void join(Connection connection, boolean noForward) {
    if (!running) {
      return;
    }
    closeStreams(SILENT_STREAMS_MAX);
    var stream = new Call<>(connection, LeadServiceGrpc.getLeadMethod(), this);
    streams.add(stream);
    joinHadNoForward = noForward;
    var join = listener.newJoin().setClusterId(cluster.id()).setNoForward(noForward);
    stream.linger();
    stream.send(LeadRequest.newBuilder().setJoin(join).build());
    stream.expect(0, joinMs);
  }

  private void rejoin(Failure failure) {
    listener.onDisconnected();
    if (running && !retry.schedule(failure, this::start)) {
      stop();
      listener.onFailure(failure);
    }
  }

  private void onJoined(LeadResponse.Joined answer) {
    joined = true;
    unowned = null;
    noForwardUntil = 0;
    timeoutMs = Time.millis(answer.getTimeout());
    intervalMs = Time.millis(answer.getHeartbeatInterval());
    joinMs = Math.min(timeoutMs / 3, Retry.ATTEMPT_MS);
    retry.markEstablished();
    closeStreams(1);
    heartbeats.clear();
    streams.getLast().expect(0, timeoutMs / 3);
    beat();
  }

  private void beat() {
    heartbeats.put(++lastNumber, Time.now());
    send(
        LeadRequest.newBuilder()
            .setHeartbeat(LeadRequest.Heartbeat.newBuilder().setNumber(lastNumber)));
    heart.set(intervalMs, this::beat);
  }

  private void onAlive(long number) {
    Long sentAt = heartbeats.get(number);
    if (sentAt != null) {
      heartbeats.headMap(number, true).clear();
      answeredSentAt = sentAt;
      retry.reset();
      streams.getLast().expect(Math.max(0, sentAt + intervalMs - Time.now()), timeoutMs / 3);
      // The lease ends early, for clocks that run at different rates.
      listener.onLease(sentAt + timeoutMs * 9 / 10);
    }
  }

  private void closeStreams(int keep) {
    streams.removeIf(stream -> !stream.isOpen());
    while (streams.size() > keep) {
      streams.remove().cancel();
    }
  }
}
