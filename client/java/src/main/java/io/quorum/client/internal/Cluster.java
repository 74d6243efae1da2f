package io.quorum.client.internal;

import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.quorum.v1.DescribeClusterResponse;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the node for each attempt; see docs/client-contract.md, "Choosing a node". All calls
 * without a known leader go to one node until it fails. An attempt is sent only on a connection
 * that is ready, because only then is "no node could be reached" a certain refusal.
 */
final class Cluster {
  private static final long LEARN_INTERVAL_MS = 10_000;
  private static final long LEARN_LIMIT_MS = 5000;
  private static final long ELECTION_MS = 10_000;
  private static final long WARNING_INTERVAL_MS = 10_000;
  private static final int WITNESSES_MAX = 4;

  private record Waiter(Consumer<Connection> onFound, Consumer<Failure> onFailure) {}

  final EventLoop loop;
  final Credentials credentials;
  final LeaderHints hints = new LeaderHints(this);

  /** The last slow transfer on any connection, because a retry may take another one. */
  long congestedAt = -Time.NEVER;

  private final List<String> seeds;
  private final boolean direct;
  private final ClusterIdentity identity = new ClusterIdentity();
  // An address that fails moves to the end.
  private final List<Dialer> dialers = new ArrayList<>();
  // This includes retired connections that still carry calls.
  private final List<Connection> connections = new ArrayList<>();
  private final List<Waiter> waiters = new ArrayList<>();
  private final Map<Integer, String> advertised = new HashMap<>();
  private @Nullable Connection current;
  private @Nullable NodeSearch search;
  private @Nullable Failure closed;
  private volatile @Nullable ManagedChannel anchor;
  // Whether a seed has had several IP addresses, and whether any node has named a controller.
  private boolean hasPods;
  private boolean controllerSeen;
  private long learnAt;
  private long silenceAt = -Time.NEVER;
  private long warnedAt = -Time.NEVER;

  Cluster(EventLoop loop, List<String> seeds, boolean direct, Credentials credentials) {
    this.loop = loop;
    this.seeds = seeds;
    this.direct = direct;
    this.credentials = credentials;
    seeds.forEach(address -> dialers.add(new Dialer(this, address, true)));
    // Chance spreads many clients over the nodes.
    Collections.shuffle(dialers);
  }

  /** Each request names the id, because a proxy may change the node behind a connection. */
  String id() {
    return identity.clusterId();
  }

  /** Calls one of the consumers, possibly before it returns. */
  void acquire(Consumer<Connection> onFound, Consumer<Failure> onFailure) {
    if (closed != null) {
      onFailure.accept(closed);
    } else if (current != null && current.isUsable()) {
      onFound.accept(refreshed(current));
    } else {
      waiters.add(new Waiter(onFound, onFailure));
      if (search == null) {
        search = new NodeSearch(loop, dialers, this::isGood, this::onSearched);
        search.tryNext();
      }
    }
  }

  /** Like {@link #acquire}, but prefers the leader if it is connected. 0 stands for none. */
  void route(int leaderId, Consumer<Connection> onFound, Consumer<Failure> onFailure) {
    if (leaderId != 0 && closed == null) {
      Connection leader = connectionTo(leaderId);
      if (leader != null) {
        onFound.accept(refreshed(leader));
        return;
      }
      dialLeader(leaderId);
    }
    acquire(onFound, onFailure);
  }

  /** Whether {@link #route} would choose this connection again. */
  boolean stillRoutes(int leaderId, Connection connection) {
    Connection leader = connectionTo(leaderId);
    if (leader == null) {
      dialLeader(leaderId);
    }
    return connection.equals(leader != null ? leader : current) && refreshed(connection).isUsable();
  }

  private @Nullable Connection connectionTo(int nodeId) {
    for (Dialer dialer : dialers) {
      Connection connection = dialer.usable();
      if (connection != null && connection.nodeId == nodeId) {
        return connection;
      }
    }
    return null;
  }

  /** Sends the next attempts to another node, if that may help. */
  void blame(Connection connection, Failure failure) {
    if (failure.is("CREDENTIAL_EXPIRED")) {
      // A new connection also presents the newest certificate.
      connection.retire();
    } else if (failure.blamesNode() && connection.equals(current)) {
      hints.doubt(connection.nodeId);
      connection.blamed = true;
      current = null;
      demote(connection.address);
    }
  }

  /** Whether other nodes may still forward calls to a silent leader. */
  boolean mayBeElecting() {
    return Time.now() - silenceAt < ELECTION_MS;
  }

  boolean isClosed() {
    return closed != null;
  }

  void close(Failure cause) {
    closed = cause;
    dialers.forEach(Dialer::discard);
    if (search != null) {
      search.end(null);
    }
    for (Connection connection : connections) {
      List.copyOf(connection.calls).forEach(call -> call.abort(cause.with(Failure.Effect.UNKNOWN)));
      connection.close();
    }
    connections.clear();
    if (anchor != null) {
      anchor.shutdownNow();
    }
  }

  /** Any thread may ask. */
  boolean isAnchored() {
    return anchor != null;
  }

  /**
   * Keeps a channel that never connects. gRPC ends its shared threads a second after the last
   * channel. But a call with unread messages outlives its channel, and throws without those
   * threads.
   */
  void anchor(ManagedChannel idle) {
    if (anchor == null && closed == null) {
      anchor = idle;
    } else {
      idle.shutdownNow();
    }
  }

  void warnRarely(String message) {
    if (Time.now() - warnedAt >= WARNING_INTERVAL_MS) {
      warnedAt = Time.now();
      Log.write(Level.WARNING, message);
    }
  }

  void track(Connection connection) {
    connections.removeIf(Connection::isTerminated);
    connections.add(connection);
  }

  void onDialed(Dialer dialer) {
    if (dialer.failure() != null) {
      demote(dialer.address);
    }
    Connection fresh = dialer.usable();
    if (hasPods && fresh != null && fresh.knewController && !controllerSeen) {
      // The search may have given up on this address, and settled for a pod that cannot serve.
      current = current != null ? fresh : null;
    }
    if (search != null) {
      search.review();
    }
    controllerSeen |= fresh != null && fresh.knewController;
  }

  /** Any thread may ask. */
  boolean pinsAddressesOf(String address) {
    return !direct && seeds.contains(address);
  }

  /**
   * Adds the IP addresses of a seed. A name may list a pod that is dead, empty or cut off, and gRPC
   * would stay with the first one that it tries. They are dialed only if no earlier address serves.
   */
  void onResolved(String seed, List<String> pinned) {
    if (closed != null) {
      return;
    }
    hasPods |= !pinned.isEmpty();
    var added = new ArrayList<>(pinned);
    dropUnused(address -> !added.remove(address) && address.startsWith(seed + "@"));
    Collections.shuffle(added);
    for (String address : added) {
      var dialer = new Dialer(this, address, true);
      dialers.add(dialer);
      if (search != null) {
        search.add(dialer);
      }
    }
  }

  /** Later searches take any node, because an election must not slow a failover down. */
  private boolean isGood(Connection connection) {
    return connection.knewController || controllerSeen || !hasPods;
  }

  private void dropUnused(Predicate<String> isUnwanted) {
    for (Dialer dialer : List.copyOf(dialers)) {
      // A node that lags may not list one that works.
      if (isUnwanted.test(dialer.address) && dialer.usable() == null && !dialer.isDialing()) {
        dialer.discard();
        dialers.remove(dialer);
      }
    }
  }

  void onSilence(Connection connection) {
    silenceAt = Time.now();
    demote(connection.address);
  }

  /** Dials a few other addresses, and returns the connections to other nodes that are ready. */
  List<Connection> connectToOthers(Connection suspect) {
    var ready = new ArrayList<Connection>();
    var others = dialers.stream().filter(dialer -> !dialer.address.equals(suspect.address));
    for (Dialer dialer : others.limit(WITNESSES_MAX).toList()) {
      dialer.dial();
      Connection connection = dialer.usable();
      if (connection != null && connection.nodeId != suspect.nodeId) {
        ready.add(connection);
      }
    }
    return ready;
  }

  /** Takes the addresses from an answer. Returns a failure if another cluster may have sent it. */
  @Nullable Failure learn(DescribeClusterResponse answer) {
    Failure mismatch = identity.check(answer);
    if (mismatch != null) {
      return mismatch;
    }
    learnAt = Time.now() + (identity.isKnown() ? LEARN_INTERVAL_MS : 1000);
    if (direct || closed != null || answer.getNodesCount() == 0) {
      return null;
    }
    advertised.clear();
    for (var node : answer.getNodesList()) {
      Addresses.of(node).ifPresent(address -> advertised.put(node.getNodeId(), address));
    }
    var wanted = new LinkedHashSet<>(advertised.values());
    wanted.addAll(seeds);
    // A search may still need the pinned addresses. Otherwise the next dial of a seed finds them
    // again.
    dropUnused(address -> !wanted.remove(address) && (search == null || !address.contains("@")));
    wanted.forEach(address -> dialers.add(new Dialer(this, address, false)));
    return null;
  }

  private Connection refreshed(Connection connection) {
    if (Time.now() >= learnAt) {
      learnAt = Time.now() + LEARN_INTERVAL_MS;
      connection.describe(LEARN_LIMIT_MS, this::learn, failure -> {});
    }
    return connection;
  }

  private void dialLeader(int leaderId) {
    String address = advertised.get(leaderId);
    boolean reachable = false;
    for (Dialer dialer : dialers) {
      if (dialer.address.equals(address)) {
        dialer.dialInBackground();
        reachable = dialer.failure() == null;
      }
    }
    if (!reachable) {
      // A seed may be a tunnel to the leader.
      dialers.stream()
          .filter(dialer -> seeds.contains(dialer.address))
          .forEach(Dialer::dialInBackground);
    }
  }

  private void demote(String address) {
    dialers.sort(Comparator.comparing(dialer -> dialer.address.equals(address)));
  }

  private void onSearched(@Nullable Connection found) {
    search = null;
    current = found;
    List<Waiter> served = List.copyOf(waiters);
    waiters.clear();
    if (found != null) {
      served.forEach(waiter -> waiter.onFound.accept(found));
    } else {
      Failure failure = closed != null ? closed : explainNoNode();
      served.forEach(waiter -> waiter.onFailure.accept(failure));
    }
  }

  private Failure explainNoNode() {
    var tried = new ArrayList<String>();
    boolean onlyOtherClusters = true;
    // A setup that has worked once has only a passing problem, such as too many open files.
    boolean misconfigured = id().isEmpty();
    for (Dialer dialer : dialers) {
      Failure failure = dialer.failure();
      boolean foreign = failure != null && failure.isOtherCluster();
      // A stranger at a learnt address must not refuse calls in the name of the client's cluster.
      boolean speaksForCluster = dialer.isFamiliar() && !dialer.isDialing() && !foreign;
      if (failure != null && !failure.reason().isEmpty() && speaksForCluster) {
        return failure;
      }
      onlyOtherClusters &= foreign || !(seeds.contains(dialer.address) || dialer.isDialing());
      misconfigured &= failure != null && failure.isMisconfigured();
      tried.add(dialer.address + " (" + (failure == null ? "timed out" : failure.message()) + ")");
    }
    if (misconfigured) {
      String text = "this program cannot connect to " + String.join(", ", tried);
      return Failure.local(Status.Code.FAILED_PRECONDITION, "", text);
    }
    return onlyOtherClusters
        ? Failure.otherCluster("the cluster is no longer at " + String.join(", ", tried))
        : Failure.notSent("no node could be reached at " + String.join(", ", tried));
  }
}
