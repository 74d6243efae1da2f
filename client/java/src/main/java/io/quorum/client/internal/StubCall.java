package io.quorum.client.internal;

import com.google.protobuf.MessageLite;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ClientStreamTracer;
import io.grpc.ForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.HistoryRequest;
import io.quorum.v1.HistoryServiceGrpc;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.ListRequest;
import io.quorum.v1.WatchRequest;
import org.jspecify.annotations.Nullable;

/**
 * One attempt of a user's stub. It keeps the user's options, headers and threads. A late call of
 * KeyService or HistoryService causes a probe, so that the next ones avoid a silent node. Reads and
 * watches then end with UNAVAILABLE. A write stays, because its node may still answer.
 */
final class StubCall<Q, R> extends ForwardingClientCall<Q, R> {
  // The default of key.proto.
  private static final long PROGRESS_MS = 5000;
  private static final long SILENCE_MS_MIN = 3000;

  private final Connection connection;
  private final EventLoop loop;
  private final ClientCall<Q, R> call;
  private final boolean isOfKeys;
  private volatile @Nullable Failure aborted;
  private @Nullable Q request;
  // Only the loop uses these.
  private @Nullable Watchdog watchdog;
  private long dueMs;
  private long limitMs;
  private long progressMs = Time.NEVER;
  private long demand;
  private boolean closed;

  /** The limit is for the first message of a read. */
  StubCall(
      Connection connection, MethodDescriptor<Q, R> method, CallOptions options, long limitMs) {
    this.connection = connection;
    this.limitMs = limitMs;
    loop = connection.cluster.loop;
    isOfKeys =
        KeyServiceGrpc.SERVICE_NAME.equals(method.getServiceName())
            || HistoryServiceGrpc.SERVICE_NAME.equals(method.getServiceName());
    CallOptions observed = connection.traffic.observe(options);
    call =
        connection
            .channel()
            .newCall(
                method, isOfKeys ? observed.withStreamTracerFactory(new Arrivals()) : observed);
  }

  @Override
  protected ClientCall<Q, R> delegate() {
    return call;
  }

  @Override
  public void start(Listener<R> listener, Metadata headers) {
    connection.cluster.credentials.authorize(headers, loop.workers());
    super.start(
        new SimpleForwardingClientCallListener<>(listener) {
          @Override
          public void onClose(Status status, Metadata trailers) {
            Failure cause = aborted;
            boolean cancelled = status.getCode() == Status.Code.CANCELLED;
            if (!status.isOk() && !cancelled) {
              Failure failure = Failure.of(status, trailers);
              loop.execute(() -> connection.cluster.blame(connection, failure));
            }
            loop.execute(StubCall.this::onClosed);
            super.onClose(
                cancelled && cause != null
                    ? Status.UNAVAILABLE.withDescription(cause.message())
                    : status,
                trailers);
          }
        },
        headers);
  }

  @Override
  public void request(int count) {
    super.request(count);
    if (isOfKeys) {
      loop.execute(() -> addDemand(count));
    }
  }

  @Override
  public void sendMessage(Q message) {
    request = message;
    super.sendMessage(message);
  }

  @Override
  public void halfClose() {
    super.halfClose();
    if (isOfKeys) {
      loop.execute(this::supervise);
    }
  }

  /** Both the user and the watchdog may cancel. */
  @Override
  public synchronized void cancel(@Nullable String message, @Nullable Throwable cause) {
    super.cancel(message, cause);
  }

  private void supervise() {
    if (closed) {
      return;
    }
    boolean reads =
        request instanceof GetKeyRequest
            || request instanceof ListRequest
            || request instanceof HistoryRequest;
    if (request instanceof WatchRequest watch) {
      reads = true;
      progressMs =
          watch.hasProgressInterval() ? Time.millis(watch.getProgressInterval()) : PROGRESS_MS;
    }
    watchdog = new Watchdog(connection, reads ? this::abort : failure -> {});
    if (request instanceof MessageLite message) {
      watchdog.onSent(message.getSerializedSize());
    }
    addDemand(0);
  }

  /** No message is late while the user asks for none. */
  private void addDemand(int count) {
    demand += count;
    if (watchdog != null && demand > 0) {
      watchdog.expect(dueMs, limitMs);
    } else if (watchdog != null) {
      watchdog.expectNothing();
    }
  }

  private void onArrival() {
    dueMs = progressMs;
    limitMs = Math.max(SILENCE_MS_MIN, 3 * progressMs);
    addDemand(-1);
  }

  private void abort(Failure cause) {
    aborted = cause;
    connection.cluster.blame(connection, cause);
    loop.workers().execute(() -> cancel(cause.message(), null));
  }

  private void onClosed() {
    closed = true;
    if (watchdog != null) {
      watchdog.stop();
      watchdog = null;
    }
  }

  /** The listener of a blocking stub runs only while its user waits, so it cannot tell the time. */
  private final class Arrivals extends ClientStreamTracer.Factory {
    @Override
    public ClientStreamTracer newClientStreamTracer(
        ClientStreamTracer.StreamInfo info, Metadata headers) {
      return new ClientStreamTracer() {
        @Override
        public void inboundMessageRead(int number, long wireBytes, long bytes) {
          loop.execute(StubCall.this::onArrival);
        }

        @Override
        public void streamClosed(Status status) {
          loop.execute(StubCall.this::onClosed);
        }
      };
    }
  }
}
