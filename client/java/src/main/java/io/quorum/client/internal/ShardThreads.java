package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import io.quorum.client.LeadOptions;
import io.quorum.client.QuorumException;
import io.quorum.client.ShardFunction;
import java.lang.System.Logger.Level;
import java.util.concurrent.ThreadFactory;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Runs the function of one member, on a new thread for each shard. Any thread may call this. */
final class ShardThreads {
  private static final ThreadLocal<ShardThreads> CURRENT = new ThreadLocal<>();

  private final EventLoop loop;
  private final String topic;
  private final LeadOptions options;
  private final ShardFunction function;

  ShardThreads(EventLoop loop, String topic, LeadOptions options, ShardFunction function) {
    this.loop = loop;
    this.topic = topic;
    this.options = options;
    this.function = function;
  }

  /** Whether the caller is one of the functions, which must not wait for their own member. */
  boolean includeCaller() {
    return equals(CURRENT.get());
  }

  /** The consumer runs on the loop, with the exception if the function has thrown one. */
  void start(OwnedShard shard, Consumer<@Nullable Throwable> onReturned) {
    loop.workers().execute(() -> spawn(shard, onReturned));
  }

  /** Runs on a worker, because the thread factory is user code. */
  private void spawn(OwnedShard shard, Consumer<@Nullable Throwable> onReturned) {
    String name = "quorum-shard-" + topic + ":" + shard.partition();
    ThreadFactory factory = options.threadFactory().orElse(task -> EventLoop.daemon(name, task));
    try {
      Thread thread = factory.newThread(() -> call(shard, onReturned));
      requireNonNull(thread, "threadFactory returned null").start();
    } catch (RuntimeException | Error e) {
      loop.execute(() -> onReturned.accept(e));
    }
  }

  private void call(OwnedShard shard, Consumer<@Nullable Throwable> onReturned) {
    CURRENT.set(this);
    try {
      function.run(shard);
      awaitSends(shard);
      loop.execute(() -> onReturned.accept(null));
    } catch (Throwable e) {
      loop.execute(() -> onReturned.accept(e));
    } finally {
      CURRENT.remove();
    }
  }

  /** Only an interrupt ends the wait with an error, and that is no failure of the function. */
  private static void awaitSends(OwnedShard shard) {
    try {
      shard.flushToLog();
    } catch (QuorumException e) {
      Log.write(Level.WARNING, "the sends of the " + shard + " may have failed: " + e.getMessage());
    }
  }
}
