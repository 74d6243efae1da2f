package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.quorum.client.QuorumException;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Sends the calls of a user's stubs to the client's present node. Any thread may call this. */
final class StubChannel extends Channel {
  private static final Set<String> READS =
      Set.of(
          "quorum.v1.KeyService/Get",
          "quorum.v1.KeyService/List",
          "quorum.v1.HistoryService/History");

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
      long deadline = Time.now() + timeoutMs;
      Connection connection = client.awaitNode(timeoutMs);
      return READS.contains(method.getFullMethodName())
          ? new StubRead<>(client, connection, method, options, deadline)
          : new StubCall<>(connection, method, options, Time.NEVER);
    } catch (QuorumException e) {
      return new FailedCall<>(e.code().toStatus().withDescription(e.getMessage()).withCause(e));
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
