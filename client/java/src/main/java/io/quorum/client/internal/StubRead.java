package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Context;
import io.grpc.Contexts;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.HistoryRequest;
import io.quorum.v1.ListRequest;
import java.util.Objects;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * A Get, List or History of a user's stub, which moves to another node if that may help. The user
 * sees the last attempt as gRPC has reported it. No attempt begins after the call's deadline, the
 * request's {@code timeout} or the client's.
 */
final class StubRead<Q, R> extends ClientCall<Q, R> {
  private final ClientCore client;
  private final Connection first;
  private final MethodDescriptor<Q, R> method;
  private final CallOptions options;
  private final Context context = Context.current();
  private final Context.CancellationListener onCancelled = this::onContextCancelled;
  private final Metadata headers = new Metadata();
  private final Retry retry;
  private final EventLoop.Timer timer;
  // The user's thread sets these before the first attempt.
  private @Nullable Listener<R> listener;
  private @Nullable Q request;
  private long retryUntil;
  // These change under the monitor. There is no call between two attempts.
  private @Nullable ClientCall<Q, R> call;
  private volatile boolean ended;

  StubRead(
      ClientCore client,
      Connection first,
      MethodDescriptor<Q, R> method,
      CallOptions options,
      long retryUntil) {
    this.client = client;
    this.first = first;
    this.method = method;
    this.options = options;
    this.retryUntil = retryUntil;
    retry = new Retry(client.cluster);
    timer = client.loop.newTimer();
  }

  @Override
  public void start(Listener<R> listener, Metadata headers) {
    this.listener = listener;
    this.headers.merge(headers);
    context.addListener(onCancelled, client.loop.workers());
  }

  @Override
  public void request(int count) {}

  @Override
  public void sendMessage(Q message) {
    request = message;
    // With no_forward, the caller wants the answer of this one node.
    long limitMs = 0;
    if (message instanceof GetKeyRequest get && !get.getNoForward()) {
      limitMs = get.hasTimeout() ? Time.millis(get.getTimeout()) : Time.NEVER;
    } else if (message instanceof ListRequest list && !list.getNoForward()) {
      limitMs = list.hasTimeout() ? Time.millis(list.getTimeout()) : Time.NEVER;
    } else if (message instanceof HistoryRequest history) {
      limitMs = history.hasTimeout() ? Time.millis(history.getTimeout()) : Time.NEVER;
    }
    retryUntil = Math.min(retryUntil, Time.now() + limitMs);
  }

  @Override
  public void halfClose() {
    send(first, Retry.ATTEMPT_MS);
  }

  @Override
  public synchronized void cancel(@Nullable String message, @Nullable Throwable cause) {
    if (call != null) {
      ended = true;
      call.cancel(message, cause);
    } else {
      giveUp(Status.CANCELLED.withDescription(message).withCause(cause), new Metadata());
    }
  }

  private void onContextCancelled(Context cancelled) {
    giveUp(requireNonNull(Contexts.statusFromCancelled(cancelled)), new Metadata());
  }

  private synchronized void send(Connection connection, long attemptMs) {
    if (ended) {
      return;
    }
    // An attempt is ended early only if the next one has about as much time.
    long limitMs = retryUntil - Time.now() > attemptMs * 3 / 2 ? attemptMs : Time.NEVER;
    var copy = new Metadata();
    copy.merge(headers);
    context.run(() -> {
      var attempt = new StubCall<>(connection, method, options, limitMs);
      call = attempt;
      attempt.start(new Attempt(limitMs), copy);
      attempt.request(2);
      attempt.sendMessage(requireNonNull(request, "request"));
      attempt.halfClose();
    });
  }

  /** Ends the call, unless an attempt is running, which then reports its own end. */
  private synchronized void giveUp(Status status, Metadata trailers) {
    if (call == null && !ended && listener != null) {
      ended = true;
      Executor executor = Objects.requireNonNullElse(options.getExecutor(), client.loop.workers());
      executor.execute(context.wrap(() -> close(status, trailers)));
    }
  }

  private void close(Status status, Metadata trailers) {
    context.removeListener(onCancelled);
    client.loop.execute(() -> {
      timer.cancel();
      retry.cancel();
    });
    requireNonNull(listener).onClose(status, trailers);
  }

  private synchronized boolean continuesAfter(Failure failure) {
    call = null;
    ended |= !failure.blamesNode() || failure.is("INCONSISTENT_CLUSTER_ID");
    ended |= context.isCancelled() || Time.now() >= retryUntil;
    return !ended;
  }

  /** Runs in the loop. */
  private void retryLater(Failure failure, Runnable giveUp) {
    Runnable next = () -> client.cluster.acquire(this::resend, cause -> retryLater(cause, giveUp));
    boolean retries = !ended && Time.now() < retryUntil && retry.schedule(failure, next);
    timer.set(retries ? retryUntil - Time.now() : 0, () -> client.loop.workers().execute(giveUp));
  }

  /** The loop must not run the user's credentials or tracers. */
  private void resend(Connection connection) {
    long attemptMs = retry.attemptMs(false);
    client.loop.workers().execute(() -> send(connection, attemptMs));
  }

  private final class Attempt extends Listener<R> {
    private final long expiresAt;
    private @Nullable Metadata heldHeaders;
    private boolean answered;

    Attempt(long limitMs) {
      expiresAt = Time.now() + limitMs;
    }

    @Override
    public void onHeaders(Metadata received) {
      heldHeaders = received;
    }

    @Override
    public void onMessage(R message) {
      answered = true;
      passHeaders();
      requireNonNull(listener).onMessage(message);
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      if (!answered) {
        Failure failure =
            Time.now() >= expiresAt && status.getCode() == Status.Code.UNAVAILABLE
                ? Failure.timedOut()
                : Failure.of(status, trailers);
        if (continuesAfter(failure)) {
          client.loop.execute(() -> retryLater(failure, () -> giveUp(status, trailers)));
          return;
        }
      }
      passHeaders();
      close(status, trailers);
    }

    private void passHeaders() {
      if (heldHeaders != null) {
        requireNonNull(listener).onHeaders(heldHeaders);
        heldHeaders = null;
      }
    }
  }
}
