package io.quorum.client.internal;

import io.grpc.Channel;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.quorum.v1.AdminServiceGrpc;
import io.quorum.v1.DescribeClusterRequest;
import io.quorum.v1.DescribeClusterResponse;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * One connection to one node. gRPC would reconnect a channel without notice, perhaps to another
 * cluster, so a channel takes new calls only until its first connection ends.
 */
final class Connection {
  /** A node that ignores a probe for this long may be silent. */
  static final long SILENCE_MS = 750;

  final Cluster cluster;
  final String address;
  final long openedAt = Time.now();
  final Traffic traffic = new Traffic();

  /** The calls that fail if the node is found silent. */
  final Set<Watchdog> calls = new LinkedHashSet<>();

  /** 0 until the node has proved that it belongs to the cluster. */
  int nodeId;

  /** False for a node that was cut off or empty when it was dialed, and during an election. */
  boolean knewController;

  long silenceMs = SILENCE_MS;
  boolean silent;

  /** True after a failure that another node behind the same address might not have. */
  boolean blamed;

  private final ManagedChannel channel;
  private @Nullable AppendPipeline appends;
  private @Nullable CallGatherer gatherer;
  private boolean probing;
  private boolean retired;

  Connection(Cluster cluster, String address, ManagedChannel channel) {
    this.cluster = cluster;
    this.address = address;
    this.channel = channel;
  }

  Channel channel() {
    return channel;
  }

  AppendPipeline appends() {
    if (appends == null) {
      appends = new AppendPipeline(this);
    }
    return appends;
  }

  CallGatherer gatherer() {
    if (gatherer == null) {
      gatherer = new CallGatherer(this);
    }
    return gatherer;
  }

  void verified(DescribeClusterResponse answer) {
    nodeId = answer.getNodeId();
    knewController = answer.hasControllerId();
    channel.notifyWhenStateChanged(
        ConnectivityState.READY, () -> cluster.loop.execute(this::onDisconnected));
  }

  boolean isUsable() {
    return !retired && isConnected();
  }

  private boolean isConnected() {
    return nodeId != 0
        && !silent
        && !channel.isShutdown()
        && channel.getState(false) == ConnectivityState.READY;
  }

  boolean isRetired() {
    return retired;
  }

  boolean isTerminated() {
    return channel.isTerminated() && calls.isEmpty();
  }

  /** Takes no new calls except probes, and closes once the present ones have ended. */
  void retire() {
    retired = true;
    if (calls.isEmpty()) {
      channel.shutdown();
    }
  }

  void forget(Watchdog call) {
    if (calls.remove(call) && retired) {
      retire();
    }
  }

  private void onDisconnected() {
    retired = true;
    channel.shutdown();
  }

  void close() {
    channel.shutdownNow();
  }

  /** Probes the node, because an answer is late. */
  void suspect() {
    if (!probing && isConnected()) {
      probing = true;
      new SilenceProbe(this, () -> probing = false).start();
    }
  }

  /** Asks the node for its own view. The call neither causes a probe, nor ends with one. */
  void describe(
      long limitMs, Consumer<DescribeClusterResponse> onAnswer, Consumer<Failure> onFailure) {
    var request = DescribeClusterRequest.newBuilder().setNoForward(true).build();
    // Without a deadline, an overloaded node does not refuse it, and so stays reachable.
    var call =
        Call.unary(
            this,
            AdminServiceGrpc.getDescribeClusterMethod(),
            request,
            Time.NEVER,
            onAnswer,
            onFailure);
    calls.remove(call.watchdog);
    call.expect(Time.NEVER, limitMs);
  }
}
