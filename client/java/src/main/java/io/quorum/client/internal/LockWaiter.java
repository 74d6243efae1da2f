package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.quorum.client.ConflictException;
import io.quorum.client.KV;
import io.quorum.client.LockOptions;
import io.quorum.v1.WatchRequest;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;

/** Competes for a lock, in the caller's thread. */
final class LockWaiter {
  private static final long PAUSE_MS_FIRST = 10;
  private static final long PAUSE_MS_MAX = 1000;
  private static final SecureRandom RANDOM = new SecureRandom();
  private static final String PROCESS = hostName() + "-" + ProcessHandle.current().pid();

  private final TopicKeys keys;
  private final ByteString key;
  private final LockOptions options;
  private final long giveUpAt;
  private long pauseMs = PAUSE_MS_FIRST;

  LockWaiter(TopicKeys keys, ByteString key, LockOptions options) {
    this.keys = keys;
    this.key = key;
    this.options = options;
    long waitMs = options.maxWait().map(MILLISECONDS::convert).orElse(Time.NEVER);
    giveUpAt = Time.now() + Math.min(waitMs, Time.NEVER);
  }

  KeyLock acquire() {
    long deadline = Time.now() + keys.timeoutMs();
    try {
      while (true) {
        var lock = new KeyLock(keys, key, newValue(), options.ttl());
        try {
          if (lock.acquire(deadline)) {
            return lock;
          }
        } catch (ConflictException taken) {
          if (Time.now() >= giveUpAt || !awaitAbsence()) {
            throw taken;
          }
          deadline = Math.max(giveUpAt, Time.now() + PAUSE_MS_MAX + keys.timeoutMs());
        }
        // All waiters see the deletion at once.
        Thread.sleep(RANDOM.nextLong(pauseMs));
        pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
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

  /** Returns false if the time to wait is over. */
  private boolean awaitAbsence() throws InterruptedException {
    try (KV.Watch watch = keys.openWatch(WatchRequest.newBuilder().setBinaryKey(key))) {
      while (Time.now() < giveUpAt) {
        Optional<KV.Changes> step = watch.poll(Duration.ofMillis(giveUpAt - Time.now()));
        if (step.isPresent() && step.get().rows().isEmpty()) {
          return true;
        }
      }
      return false;
    }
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
