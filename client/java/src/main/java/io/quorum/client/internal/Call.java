package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.MessageLite;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** One gRPC call of the library, under a {@link Watchdog}. */
final class Call<Q, R> implements UnaryCall.Attempt {
  /** A caller that has waited this much longer than it expects causes a probe of its node. */
  static final long LATE_MS = 250;

  private static final long SLACK_MS = 1000;
  private static final long SLOW_LINK_SLACK_MS = 120_000;

  interface Listener<R> {
    /** The next message comes only after {@link Call#requestNext}. */
    void onMessage(R message);

    /** The last event, unless the call is cancelled. The failure is null after the status OK. */
    void onEnd(@Nullable Failure failure);
  }

  final Connection connection;
  final Watchdog watchdog;
  private final ClientCall<Q, R> call;
  private @Nullable Listener<R> listener;
  private boolean lingers;
  private boolean open = true;

  Call(Connection connection, MethodDescriptor<Q, R> method, Listener<R> listener) {
    this(connection, method, CallOptions.DEFAULT, listener);
  }

  private Call(
      Connection connection,
      MethodDescriptor<Q, R> method,
      CallOptions base,
      Listener<R> listener) {
    this.connection = connection;
    this.listener = listener;
    EventLoop loop = connection.cluster.loop;
    watchdog = new Watchdog(connection, this::abort);
    CallOptions options = connection.traffic.observe(base.withExecutor(loop));
    call = connection.channel().newCall(method, options);
    var headers = new Metadata();
    connection.cluster.credentials.authorize(headers, loop.workers());
    call.start(new Events(), headers);
    call.request(1);
  }

  static <Q, R> Call<Q, R> withDeadline(
      Connection connection, MethodDescriptor<Q, R> method, long deadlineMs, Listener<R> listener) {
    var options = CallOptions.DEFAULT.withDeadlineAfter(deadlineMs, MILLISECONDS);
    return new Call<>(connection, method, options, listener);
  }

  /**
   * @param limitMs the attempt's limit, which must exceed the request's timeout, or NEVER for a
   *     call without a gRPC deadline
   */
  static <Q, R> Call<Q, R> unary(
      Connection connection,
      MethodDescriptor<Q, R> method,
      Q request,
      long limitMs,
      Consumer<R> onAnswer,
      Consumer<Failure> onFailure) {
    Listener<R> listener =
        new Listener<>() {
          private @Nullable R answer;

          @Override
          public void onMessage(R message) {
            answer = message;
          }

          @Override
          public void onEnd(@Nullable Failure failure) {
            if (answer != null) {
              onAnswer.accept(answer);
            } else {
              onFailure.accept(orEarlyEnd(failure));
            }
          }
        };
    CallOptions options = CallOptions.DEFAULT;
    if (limitMs < Time.NEVER) {
      long slackMs = slackMs(connection, ((MessageLite) request).getSerializedSize());
      options = options.withDeadlineAfter(limitMs + slackMs, MILLISECONDS);
    }
    var call = new Call<>(connection, method, options, listener);
    call.send(request);
    call.halfClose();
    return call;
  }

  /**
   * An overloaded node refuses only calls with a deadline, and judges their wait by it. So the
   * deadline is close to the limit, except where the watchdog would extend that for a slow link.
   */
  static long slackMs(Connection connection, int requestBytes) {
    long congestedAt = Math.max(connection.traffic.congestedAt(), connection.cluster.congestedAt);
    boolean slow = Time.now() - congestedAt < SLOW_LINK_SLACK_MS;
    return (slow ? SLOW_LINK_SLACK_MS : SLACK_MS) + connection.traffic.uploadMsMax(requestBytes);
  }

  /** For a stream that must not end with OK. */
  static Failure orEarlyEnd(@Nullable Failure failure) {
    return failure != null ? failure : Failure.lost("the stream ended too early");
  }

  void send(Q message) {
    if (open) {
      call.sendMessage(message);
      if (listener != null) {
        watchdog.onSent(((MessageLite) message).getSerializedSize());
      }
    }
  }

  void halfClose() {
    if (open) {
      call.halfClose();
    }
  }

  void requestNext() {
    call.request(1);
  }

  /** Probes the node if no new expectation is set by {@code dueMs}, and fails at the limit. */
  void expect(long dueMs, long limitMs) {
    if (listener != null) {
      watchdog.expect(dueMs, limitMs);
    }
  }

  void expectNothing() {
    watchdog.expectNothing();
  }

  /** Keeps the stream open after its listener has given up, until it is cancelled. */
  void linger() {
    lingers = true;
  }

  boolean isOpen() {
    return open;
  }

  @Override
  public Connection connection() {
    return connection;
  }

  @Override
  public boolean isSent() {
    return true;
  }

  /** Ends the call without telling the listener. */
  @Override
  public void cancel() {
    detach();
    if (open) {
      open = false;
      call.cancel("the client has ended the call", null);
    }
  }

  /** Gives up on the node, and tells the listener. */
  void abort(Failure failure) {
    Listener<R> last = listener;
    if (lingers) {
      detach();
    } else {
      cancel();
    }
    if (last != null) {
      last.onEnd(failure);
    }
  }

  private void detach() {
    listener = null;
    Cluster cluster = connection.cluster;
    cluster.congestedAt = Math.max(cluster.congestedAt, connection.traffic.congestedAt());
    watchdog.stop();
  }

  private final class Events extends ClientCall.Listener<R> {
    @Override
    public void onMessage(R message) {
      watchdog.endUpload();
      Listener<R> target = listener;
      if (target != null) {
        // gRPC would turn an exception into a failed stream, which is retried.
        connection.cluster.loop.guard(
            Answers.isSound(message)
                ? () -> target.onMessage(message)
                : () -> abort(Answers.MALFORMED));
      }
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      Listener<R> last = listener;
      open = false;
      detach();
      if (last != null) {
        connection.cluster.loop.guard(
            () -> last.onEnd(status.isOk() ? null : Failure.of(status, trailers)));
      }
    }
  }
}
