package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.quorum.client.QuorumException;
import org.jspecify.annotations.Nullable;

/** Sends the calls of a user's stubs to the client's present node. Any thread may call this. */
final class StubChannel extends Channel {
  private final ClientCore client;
  private final String authority;

  StubChannel(ClientCore client, String authority) {
    this.client = client;
    this.authority = authority;
  }

  @Override
  public String authority() {
    return authority;
  }

  @Override
  public <Q, R> ClientCall<Q, R> newCall(MethodDescriptor<Q, R> method, CallOptions options) {
    long timeoutMs = client.timeoutMs;
    if (options.getDeadline() != null) {
      timeoutMs = Math.min(timeoutMs, options.getDeadline().timeRemaining(MILLISECONDS));
    }
    try {
      Connection connection = client.awaitNode(timeoutMs);
      CallOptions observed = connection.traffic.observe(options);
      return new NodeCall<>(connection, connection.channel().newCall(method, observed));
    } catch (QuorumException e) {
      return new FailedCall<>(e.code().toStatus().withDescription(e.getMessage()).withCause(e));
    }
  }

  private final class NodeCall<Q, R> extends SimpleForwardingClientCall<Q, R> {
    private final Connection connection;

    NodeCall(Connection connection, ClientCall<Q, R> call) {
      super(call);
      this.connection = connection;
    }

    @Override
    public void start(Listener<R> listener, Metadata headers) {
      client.cluster.credentials.authorize(headers, client.loop.workers());
      super.start(
          new SimpleForwardingClientCallListener<>(listener) {
            @Override
            public void onClose(Status status, Metadata trailers) {
              if (!status.isOk() && status.getCode() != Status.Code.CANCELLED) {
                Failure failure = Failure.of(status, trailers);
                client.loop.execute(() -> client.cluster.blame(connection, failure));
              }
              super.onClose(status, trailers);
            }
          },
          headers);
    }
  }

  private static final class FailedCall<Q, R> extends ClientCall<Q, R> {
    private final Status status;

    FailedCall(Status status) {
      this.status = status;
    }

    @Override
    public void start(Listener<R> listener, Metadata headers) {
      listener.onClose(status, new Metadata());
    }

    @Override
    public void request(int count) {}

    @Override
    public void cancel(@Nullable String message, @Nullable Throwable cause) {}

    @Override
    public void halfClose() {}

    @Override
    public void sendMessage(Q message) {}
  }
}
