package io.quorum.client.internal;

import io.grpc.Status;
import io.quorum.v1.ConsumeRequest;
import io.quorum.v1.ConsumeResponse;
import io.quorum.v1.LogServiceGrpc;
import java.lang.System.Logger.Level;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.NavigableMap;
import java.util.OptionalLong;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** A consumer's stream: it asks for leases, and resumes at another node after each failure. */
final class ConsumeSession implements Call.Listener<ConsumeResponse> {
  private static final long SILENCE_MS_MAX = 3000;
  private static final long BEAT_MS_MAX = 1000;
  private static final int SILENT_STREAMS_MAX = 3;
  // A failover takes less time, and needs no warning.
  private static final long BLOCKED_MS = 10_000;

  interface Listener {
    void fill(ConsumeRequest.Builder request, boolean isFirst);

    void onResponse(ConsumeResponse response, OptionalLong leaseEnd);

    void onDisconnected();

    /** The last event. The failure is null if the member has left. */
    void onSessionEnd(@Nullable Failure failure);
  }

  private final Cluster cluster;
  private final String name;
  private final Listener listener;
  // The first request of the next stream, with the last resume token.
  private final ConsumeRequest.Builder first;
  private final Retry retry;
  private final EventLoop.Timer heart;
  // To close a stream starts the member's grace, so silent ones stay open until a newer one has a
  // lease.
  private final Deque<Call<?, ?>> silent = new ArrayDeque<>();
  // The times at which the present stream has sent its unanswered numbers.
  private final NavigableMap<Long, Long> sentAt = new TreeMap<>();
  private @Nullable Call<ConsumeRequest, ConsumeResponse> stream;
  private long timeoutMs = 10_000;
  private long lastNumber;
  private long warnAt = Time.now() + BLOCKED_MS;
  private boolean isLeased;
  private boolean isDue;
  private boolean hasSentLeave;
  private boolean stopped;

  /** Any thread may make the object. */
  ConsumeSession(Cluster cluster, String name, ConsumeRequest.Builder first, Listener listener) {
    this.cluster = cluster;
    this.name = name;
    this.first = first;
    this.listener = listener;
    retry = new Retry(cluster);
    heart = cluster.loop.newTimer();
  }

  void start() {
    cluster.acquire(this::open, this::reconnect);
  }

  void stop() {
    stopped = true;
    retry.cancel();
    leaveStream();
    closeSilent(0);
  }

  boolean isConnected() {
    return stream != null;
  }

  /** Returns the group's {@code lead.timeout.ms}. */
  long timeoutMs() {
    return timeoutMs;
  }

  /** Explains why the first lease takes so long. */
  Failure timeout() {
    return retry.timeout();
  }

  /** Sends one request for all that the waiting tasks of the loop gather. */
  void sendSoon() {
    if (!isDue) {
      isDue = true;
      cluster.loop.execute(() -> send(ConsumeRequest.newBuilder()));
    }
  }

  @Override
  public void onMessage(ConsumeResponse response) {
    if (!response.getResumeToken().isEmpty()) {
      first.setResumeToken(response.getResumeToken());
    }
    if (response.hasTimeout() && Time.millis(response.getTimeout()) != timeoutMs) {
      timeoutMs = Time.millis(response.getTimeout());
      beat(ConsumeRequest.newBuilder());
    }
    if (stream != null) {
      stream.requestNext();
      expectResponse(stream);
    }
    listener.onResponse(response, takeLease(response.getLease()));
  }

  @Override
  public void onEnd(@Nullable Failure status) {
    Failure failure = Call.orEarlyEnd(status);
    if (status == null && (hasSentLeave || first.getUntilEnd())) {
      end(null);
      return;
    } else if (failure.code() == Status.Code.UNIMPLEMENTED) {
      failure = Failure.unserved("LogService.Consume", failure.message());
    } else if (failure.code() == Status.Code.RESOURCE_EXHAUSTED && failure.reason().isEmpty()) {
      failure = Failure.lost(failure.toString());
    }
    if (stream != null) {
      cluster.blame(stream.connection, failure);
    }
    leaveStream();
    reconnect(failure);
  }

  private void open(Connection connection) {
    if (stopped) {
      return;
    }
    closeSilent(SILENT_STREAMS_MAX);
    var opened = new Call<>(connection, LogServiceGrpc.getConsumeMethod(), this);
    opened.linger();
    stream = opened;
    sentAt.clear();
    isLeased = false;
    beat(first.clone().setClusterId(cluster.id()));
    expectResponse(opened);
  }

  private void reconnect(Failure failure) {
    listener.onDisconnected();
    retry.limitBackoff(timeoutMs / 20);
    if (stopped) {
      return;
    } else if (!retry.schedule(failure, this::start)) {
      end(failure);
    } else if (Time.now() >= warnAt) {
      warnAt = Time.now() + BLOCKED_MS;
      Log.write(Level.WARNING, name + " is blocked, and keeps waiting: " + failure);
    }
  }

  private void end(@Nullable Failure failure) {
    stop();
    listener.onSessionEnd(failure);
  }

  private OptionalLong takeLease(ConsumeResponse.Lease lease) {
    Long askedAt = sentAt.get(lease.getNumber());
    if (askedAt == null) {
      return OptionalLong.empty();
    }
    sentAt.headMap(lease.getNumber(), true).clear();
    retry.markEstablished();
    retry.reset();
    warnAt = Time.now() + BLOCKED_MS;
    if (!isLeased) {
      isLeased = true;
      closeSilent(0);
      sendSoon();
    }
    return OptionalLong.of(askedAt + Time.millis(lease.getValidFor()));
  }

  private void beat(ConsumeRequest.Builder request) {
    sentAt.put(++lastNumber, Time.now());
    send(request.setNumber(lastNumber));
    heart.set(intervalMs(), () -> beat(ConsumeRequest.newBuilder()));
  }

  /** Between two streams, the answers wait for the next first request. */
  private void send(ConsumeRequest.Builder request) {
    isDue = false;
    Call<ConsumeRequest, ConsumeResponse> open = stream;
    if (open != null) {
      listener.fill(request, !request.getTopic().isEmpty());
      hasSentLeave = request.getLeave();
      open.send(request.setLeased(isLeased).build());
    }
  }

  private void expectResponse(Call<?, ?> open) {
    open.expect(intervalMs(), Math.min(SILENCE_MS_MAX, timeoutMs / 3));
  }

  private long intervalMs() {
    return Math.clamp(timeoutMs / 10, 1, BEAT_MS_MAX);
  }

  private void leaveStream() {
    heart.cancel();
    if (stream != null) {
      silent.add(stream);
      stream = null;
    }
    if (first.getResumeToken().isEmpty()) {
      // The stream's late join would be that of another instance, and would replace this member.
      closeSilent(0);
    }
  }

  private void closeSilent(int keep) {
    silent.removeIf(call -> !call.isOpen());
    while (silent.size() > keep) {
      silent.remove().cancel();
    }
  }
}
