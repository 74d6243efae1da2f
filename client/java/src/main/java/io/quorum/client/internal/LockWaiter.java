package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.quorum.client.ConflictException;
import io.quorum.client.KV;
import io.quorum.client.LockOptions;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.security.SecureRandom;
import java.util.Objects;

/** Competes for a lock, in the caller's thread. */
final class LockWaiter {
  // After an attempt that has failed without a conflict.
  private static final long PAUSE_MS_MAX = 100;
  private static final SecureRandom RANDOM = new SecureRandom();
  private static final String PROCESS = hostName() + "-" + ProcessHandle.current().pid();

  private final TopicKeys keys;
  private final ByteString key;
  private final LockOptions options;
  private final long giveUpAt;

  LockWaiter(TopicKeys keys, ByteString key, LockOptions options) {
    this.keys = keys;
    this.key = key;
    this.options = options;
    long waitMs = options.maxWait().map(MILLISECONDS::convert).orElse(Time.NEVER);
    giveUpAt = Time.now() + Math.min(waitMs, Time.NEVER);
  }

  <E extends Exception> void run(KV.LockFunction<E> function) throws E {
    try (var turn = new LockTurn(keys, key, giveUpAt)) {
      KeyLock lock = acquire(turn);
      turn.leaveFront();
      lock.run(function);
    }
  }

  private KeyLock acquire(LockTurn turn) {
    try {
      long deadline = turn.standBack() ? waiterDeadline() : Time.now() + keys.timeoutMs();
      while (true) {
        var lock = new KeyLock(keys, key, newValue(), options.ttl(), turn.nextAttempt());
        try {
          if (lock.acquire(deadline)) {
            return lock;
          }
          Thread.sleep(RANDOM.nextLong(PAUSE_MS_MAX));
        } catch (ConflictException taken) {
          if (!turn.awaitChance()) {
            throw taken;
          }
          deadline = waiterDeadline();
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Failure.interrupted().toRefusal();
    }
  }

  /** With an old value, a delayed attempt could revive a lock that another has held meanwhile. */
  private String newValue() {
    return "%016x%016x-%s"
        .formatted(RANDOM.nextLong(), RANDOM.nextLong(), options.holder().orElse(PROCESS));
  }

  /** A waiter that has seen the lock taken outlasts any outage. */
  private long waiterDeadline() {
    return Math.max(giveUpAt, Time.now() + keys.timeoutMs());
  }

  private static String hostName() {
    String name;
    try {
      name = InetAddress.getLocalHost().getHostName();
    } catch (UnknownHostException e) {
      name = Objects.requireNonNullElse(System.getenv("HOSTNAME"), "unknown");
    }
    return name.replaceAll("[^A-Za-z0-9._-]", "_");
  }
}
