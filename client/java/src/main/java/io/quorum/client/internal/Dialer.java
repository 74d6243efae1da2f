package io.quorum.client.internal;

import io.grpc.ManagedChannel;
import io.grpc.Status;
import java.lang.System.Logger.Level;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.ServiceConfigurationError;
import org.jspecify.annotations.Nullable;

/** One address, with its newest connection. */
final class Dialer {
  // This bounds the rate of handshakes.
  private static final long REDIAL_MS = 250;
  private static final long BACKGROUND_REDIAL_MS_MAX = 10_000;
  private static final long HEDGE_MS = 500;
  private static final long CHECK_MS_FIRST = 5000;
  private static final long CHECK_MS_MAX = 20_000;

  final String address;
  private final Cluster cluster;
  private @Nullable Connection connection;
  private @Nullable Failure failure;
  // The connections whose node has not answered yet.
  private final List<Connection> unverified = new ArrayList<>();
  private boolean creating;
  private boolean discarded;
  private long dialedAt = -Time.NEVER;
  private long backgroundRedialMs = REDIAL_MS;
  private long checkMs = CHECK_MS_FIRST;
  private boolean familiar;

  Dialer(Cluster cluster, String address, boolean isSeed) {
    this.cluster = cluster;
    this.address = address;
    familiar = isSeed;
  }

  @Nullable Connection usable() {
    return connection != null && connection.isUsable() ? connection : null;
  }

  /** The reason why the last dial has failed. */
  @Nullable Failure failure() {
    return failure;
  }

  boolean isDialing() {
    return creating || !unverified.isEmpty();
  }

  /** Whether the address was given, or has led into the client's cluster. */
  boolean isFamiliar() {
    return familiar;
  }

  /**
   * Replaces a connection that was blamed, because its address may stand for several nodes. For the
   * same reason, a late dial gets another beside it. The late one goes on, because it may be merely
   * slow.
   */
  void redial() {
    if (connection != null
        && connection.blamed
        && !connection.silent
        && Time.now() - connection.openedAt >= 2 * REDIAL_MS) {
      connection.retire();
    }
    boolean late = !unverified.isEmpty() && Time.now() - dialedAt >= HEDGE_MS * unverified.size();
    // The first dial of a process is slow because it loads classes.
    if (late && !creating && !cluster.id().isEmpty()) {
      begin();
    } else {
      dial();
    }
  }

  /** Like {@link #dial}, with a growing pause, because no call depends on this address. */
  void dialInBackground() {
    if (Time.now() - dialedAt >= backgroundRedialMs) {
      dial();
    }
  }

  /** Begins to connect, unless there is a connection that works or is still being probed. */
  void dial() {
    boolean probed = connection != null && connection.silent && !connection.isRetired();
    // A retry with a new token must not get the old answer.
    boolean rejected = failure != null && !failure.reason().isEmpty() && !failure.isOtherCluster();
    boolean early = failure != null && !rejected && Time.now() - dialedAt < REDIAL_MS;
    if (isDialing() || discarded || probed || early || usable() != null) {
      return;
    }
    retire();
    begin();
  }

  private void begin() {
    creating = true;
    dialedAt = Time.now();
    cluster.loop.workers().execute(this::createChannel);
  }

  void discard() {
    discarded = true;
    retire();
    closeUnverified();
  }

  private void closeUnverified() {
    unverified.forEach(Connection::close);
    unverified.clear();
  }

  private void retire() {
    if (connection != null) {
      connection.retire();
      connection = null;
    }
  }

  /** Runs on a worker. */
  private void createChannel() {
    try {
      if (cluster.pinsAddressesOf(address)) {
        List<String> pinned = Addresses.pinAll(address);
        cluster.loop.execute(() -> cluster.onResolved(address, pinned));
      }
      if (!cluster.isAnchored()) {
        ManagedChannel idle = cluster.credentials.newChannel(address);
        cluster.loop.execute(() -> cluster.anchor(idle));
      }
      ManagedChannel channel = cluster.credentials.newChannel(address);
      cluster.loop.execute(() -> verify(new Connection(cluster, address, channel)));
    } catch (UnknownHostException e) {
      cluster.loop.execute(() -> onNoChannel(Failure.notSent(e.toString())));
    } catch (RuntimeException | LinkageError | ServiceConfigurationError e) {
      cluster.loop.execute(() -> onNoChannel(Failure.misconfigured(e)));
    }
  }

  private void onNoChannel(Failure cause) {
    creating = false;
    if (connection == null) {
      finish(cause);
    }
  }

  private void verify(Connection fresh) {
    if (discarded || connection != null) {
      fresh.close();
      onNoChannel(Failure.notSent("the address is no longer in use"));
      return;
    }
    creating = false;
    unverified.add(fresh);
    cluster.track(fresh);
    fresh.describe(
        checkMs,
        answer -> {
          if (!unverified.contains(fresh)) {
            return;
          }
          Failure mismatch = cluster.learn(answer);
          unverified.remove(fresh);
          if (mismatch == null) {
            connection = fresh;
            fresh.verified(answer);
            closeUnverified();
          } else {
            fresh.close();
          }
          finish(mismatch);
        },
        cause -> {
          if (!unverified.remove(fresh)) {
            return;
          }
          fresh.close();
          if (cause.code() == Status.Code.DEADLINE_EXCEEDED) {
            checkMs = Math.min(2 * checkMs, CHECK_MS_MAX);
          }
          boolean plain = cause.reason().isEmpty() && !cause.isMisconfigured();
          finish(plain ? Failure.notSent(cause.message()) : cause);
        });
  }

  private void finish(@Nullable Failure cause) {
    if (cause == null) {
      familiar = true;
      backgroundRedialMs = REDIAL_MS;
    } else {
      if (cause.isOtherCluster() && (failure == null || !failure.isOtherCluster())) {
        Log.write(Level.WARNING, "ignoring " + address + ", which leads to " + cause.message());
      }
      backgroundRedialMs = Math.min(2 * backgroundRedialMs, BACKGROUND_REDIAL_MS_MAX);
    }
    failure = cause == null ? null : cause.with(Failure.Effect.NOT_SENT);
    cluster.onDialed(this);
  }
}
