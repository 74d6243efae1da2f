package io.quorum.client.internal;

import com.google.protobuf.MessageLite;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** One gRPC call of the library, under a {@link Watchdog}. */
final class Call<Q, R> {
  /** A caller that has waited this much longer than it expects causes a probe of its node. */
  static final long LATE_MS = 250;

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
    this.connection = connection;
    this.listener = listener;
    EventLoop loop = connection.cluster.loop;
    watchdog = new Watchdog(connection, this::abort);
    CallOptions options = connection.traffic.observe(CallOptions.DEFAULT.withExecutor(loop));
    call = connection.channel().newCall(method, options);
    var headers = new Metadata();
    connection.cluster.credentials.authorize(headers, loop.workers());
    call.start(new Events(), headers);
    call.request(1);
  }

  static <Q, R> Call<Q, R> unary(
      Connection connection,
      MethodDescriptor<Q, R> method,
      Q request,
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
    var call = new Call<>(connection, method, listener);
    call.send(request);
    call.halfClose();
    return call;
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

  /** Ends the call without telling the listener. */
  void cancel() {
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
    watchdog.stop();
  }

  private final class Events extends ClientCall.Listener<R> {
    @Override
    public void onMessage(R message) {
      watchdog.endUpload();
      Listener<R> target = listener;
      if (target != null) {
        // gRPC would turn an exception into a failed stream, which is retried.
        connection.cluster.loop.guard(() -> target.onMessage(message));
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
