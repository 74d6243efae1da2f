package io.quorum.client.internal;

import io.grpc.ManagedChannel;
import io.grpc.Status;
import java.lang.System.Logger.Level;
import java.net.UnknownHostException;
import java.util.ServiceConfigurationError;
import org.jspecify.annotations.Nullable;

/** One address, with its newest connection. */
final class Dialer {
  // This bounds the rate of handshakes.
  private static final long REDIAL_MS = 250;
  private static final long BACKGROUND_REDIAL_MS_MAX = 10_000;
  private static final long CHECK_MS_FIRST = 5000;
  private static final long CHECK_MS_MAX = 20_000;

  final String address;
  private final Cluster cluster;
  private @Nullable Connection connection;
  private @Nullable Failure failure;
  private boolean dialing;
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
    return dialing;
  }

  /** Whether the address was given, or has led into the client's cluster. */
  boolean isFamiliar() {
    return familiar;
  }

  /** Replaces a connection that was blamed, because its address may stand for several nodes. */
  void redial() {
    if (connection != null
        && connection.blamed
        && !connection.silent
        && Time.now() - connection.openedAt >= 2 * REDIAL_MS) {
      connection.retire();
    }
    dial();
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
    if (dialing || discarded || probed || early || usable() != null) {
      return;
    }
    retire();
    dialing = true;
    dialedAt = Time.now();
    cluster.loop.workers().execute(this::createChannel);
  }

  void discard() {
    discarded = true;
    retire();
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
      ManagedChannel channel = cluster.credentials.newChannel(address);
      cluster.loop.execute(() -> verify(new Connection(cluster, address, channel)));
    } catch (UnknownHostException e) {
      cluster.loop.execute(() -> finish(Failure.notSent(e.toString())));
    } catch (RuntimeException | LinkageError | ServiceConfigurationError e) {
      cluster.loop.execute(() -> finish(Failure.misconfigured(e)));
    }
  }

  private void verify(Connection fresh) {
    if (discarded) {
      fresh.close();
      finish(Failure.notSent("the address is no longer in use"));
      return;
    }
    connection = fresh;
    cluster.track(fresh);
    fresh.describe(
        checkMs,
        answer -> {
          Failure mismatch = cluster.learn(answer);
          if (mismatch == null) {
            fresh.verified(answer.getNodeId());
          }
          finish(mismatch);
        },
        cause -> {
          if (cause.code() == Status.Code.DEADLINE_EXCEEDED) {
            checkMs = Math.min(2 * checkMs, CHECK_MS_MAX);
          }
          boolean plain = cause.reason().isEmpty() && !cause.isMisconfigured();
          finish(plain ? Failure.notSent(cause.message()) : cause);
        });
  }

  private void finish(@Nullable Failure cause) {
    dialing = false;
    if (cause == null) {
      familiar = true;
      backgroundRedialMs = REDIAL_MS;
    } else {
      if (cause.isOtherCluster() && (failure == null || !failure.isOtherCluster())) {
        Log.write(Level.WARNING, "ignoring " + address + ", which leads to " + cause.message());
      }
      backgroundRedialMs = Math.min(2 * backgroundRedialMs, BACKGROUND_REDIAL_MS_MAX);
      retire();
    }
    failure = cause == null ? null : cause.with(Failure.Effect.NOT_SENT);
    cluster.onDialed(this);
  }
}
