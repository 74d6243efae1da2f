package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.grpc.Status;
import io.quorum.client.BatchHandler;
import io.quorum.client.ConsumeOptions;
import io.quorum.client.QuorumException;
import io.quorum.client.ShardFailedException;
import io.quorum.v1.ConsumeRequest;
import io.quorum.v1.ConsumeResponse;
import java.lang.System.Logger.Level;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * One call of {@code consume}: its end, and the problems that the node reports; see
 * LogService.Consume. Any thread may call {@code open}, {@code await} and {@code close}.
 */
final class GroupConsumer implements LeavingMember, ConsumeSession.Listener, Grants.Listener {
  private static final int WINDOW_BYTES = 32 << 20;

  private final ClientCore client;
  private final EventLoop loop;
  private final String topic;
  private final String group;
  private final String name;
  private final ConsumeOptions options;
  private final ConsumeSession session;
  private final Grants grants;
  // Limits the first lease, then the handover, and then the wait for the handlers.
  private final EventLoop.Timer deadline;
  private final Outcome<Boolean> firstLease = new Outcome<>();
  private final CountDownLatch closed = new CountDownLatch(1);
  // Follows `closed`, once no handler runs.
  private final CountDownLatch done = new CountDownLatch(1);
  private boolean stopped;
  private volatile @Nullable QuorumException error;

  GroupConsumer(
      ClientCore client, String topic, String group, ConsumeOptions options, BatchHandler handler) {
    this.client = client;
    this.topic = topic;
    this.group = group;
    this.options = options;
    loop = client.loop;
    name = "consume %s in group %s".formatted(topic, group);
    long intervalMs = Math.min(MILLISECONDS.convert(options.storeInterval()), Time.REQUEST_MS_MAX);
    var first =
        ConsumeRequest.newBuilder()
            .setTopic(topic)
            .setGroup(group)
            .setMember(options.member().orElseGet(LeadSession::newMemberId))
            .setMaxRecords(options.batchRecords())
            .setWindow(Integer.MAX_VALUE)
            .setWindowBytes(WINDOW_BYTES)
            .setUntilEnd(options.untilEnd());
    if (intervalMs > 0) {
      first.setStoreInterval(Time.duration(intervalMs));
    }
    if (options.start() instanceof Values.AtTime time) {
      first.setTimestampMs(time.epochMillis());
    } else if (options.start() == Values.Edge.LATEST) {
      first.setLatest(true);
    }
    session = new ConsumeSession(client.cluster, name, first, this);
    grants = new Grants(loop, topic, handler, this);
    deadline = loop.newTimer();
  }

  /** Waits for the first lease, which proves the join. Later ones have no time limit. */
  void open() {
    loop.execute(() -> {
      if (!stopped) {
        deadline.set(client.timeoutMs, () -> abort(session.timeout()));
        session.start();
      }
    });
    var _ = firstLease.await(loop);
  }

  @Override
  public void await() throws InterruptedException {
    done.await();
    QuorumException cause = error;
    if (cause != null) {
      throw cause;
    }
  }

  @Override
  public void close() {
    loop.execute(this::leave);
    try {
      if (!grants.includeCaller() && !loop.inCallback()) {
        closed.await();
      }
    } catch (InterruptedException e) {
      loop.execute(this::stop);
      Thread.currentThread().interrupt();
    }
  }

  @Override
  public void leave() {
    if (!grants.isLeaving()) {
      grants.leave();
      session.sendSoon();
      // A handler gets the group's timeout, even if that of the client is shorter.
      deadline.set(timeoutMs() + client.timeoutMs, this::stop);
      stopIfDone();
    }
  }

  @Override
  public void abort(Failure cause) {
    if (!firstLease.isDecided()) {
      firstLease.fail(cause.with(Failure.Effect.REFUSED));
    } else if (!stopped && !(grants.isLeaving() && client.cluster.isClosed())) {
      // The program may never call await.
      Log.write(Level.ERROR, name + " ends: " + cause);
      error = Objects.requireNonNullElse(error, cause.toRefusal());
    }
    stop();
  }

  private void stopIfDone() {
    boolean isIdle = grants.isEmpty() && !session.isConnected();
    if (grants.isLeaving() && (isIdle || !grants.leaseHolds())) {
      stop();
    }
  }

  /** The stream goes on, so that no successor starts while a handler still runs. */
  private void stop() {
    if (!stopped) {
      stopped = true;
      // A handler may never return, such as one that waits in System.exit for a shutdown hook.
      deadline.set(timeoutMs(), this::disconnect);
      firstLease.fail(Failure.closed("client"));
      grants.leave();
      grants.cancelAll();
    }
    if (!grants.hasHandlers()) {
      disconnect();
      done.countDown();
    }
  }

  private void disconnect() {
    deadline.cancel();
    session.stop();
    grants.close();
    client.forget(this);
    closed.countDown();
  }

  // The session's events.

  @Override
  public void fill(ConsumeRequest.Builder request, boolean isFirst) {
    grants.fill(request, isFirst);
  }

  @Override
  public void onResponse(ConsumeResponse response, OptionalLong leaseEnd) {
    if (leaseEnd.isPresent() && !firstLease.isDecided()) {
      firstLease.succeed(true);
      deadline.cancel();
    }
    response.getWarningsList().forEach(text -> Log.write(Level.WARNING, name + ": " + text));
    for (ConsumeResponse.Problem problem : response.getProblemsList()) {
      ShardFailedException failed = errorOf(problem);
      Log.write(Level.ERROR, "" + failed.getMessage(), failed.getCause());
      if (options.untilEnd()) {
        error = Objects.requireNonNullElse(error, failed);
      } else {
        notifyUser(failed);
      }
    }
    grants.accept(response, leaseEnd);
  }

  @Override
  public void onDisconnected() {
    stopIfDone();
  }

  @Override
  public void onSessionEnd(@Nullable Failure failure) {
    if (failure != null) {
      abort(failure);
    } else {
      firstLease.succeed(true);
      stop();
    }
  }

  // The events of the grants.

  @Override
  public long timeoutMs() {
    return session.timeoutMs();
  }

  @Override
  public String nameOf(int partition) {
    return "consume %s:%d in group %s".formatted(topic, partition, group);
  }

  @Override
  public void onAnswer() {
    session.sendSoon();
  }

  @Override
  public void onLeaseOver() {
    // The caller is in the middle of a response or of a handler's end.
    loop.execute(this::stopIfDone);
  }

  @Override
  public void onReturned() {
    if (stopped) {
      stop();
    }
  }

  @Override
  public void onHang(int partition, TimeoutException hang) {
    String text = nameOf(partition) + ": " + hang.getMessage();
    Log.write(Level.ERROR, text);
    notifyUser(new ShardFailedException(text, hang, partition));
  }

  private ShardFailedException errorOf(ConsumeResponse.Problem problem) {
    int partition = problem.getPartition();
    Failure status = Failure.of(problem.getStatus());
    String text = nameOf(partition) + ": " + status.message();
    Throwable thrown = grants.failureOf(partition);
    boolean ofHandler = status.code() == Status.Code.ABORTED && status.reason().isEmpty();
    return new ShardFailedException(
        text, ofHandler && thrown != null ? thrown : status.toRefusal(), partition);
  }

  private void notifyUser(ShardFailedException failed) {
    loop.callbacks()
        .execute(() -> {
          try {
            options.onError().accept(failed);
          } catch (RuntimeException | Error e) {
            var bug = new ShardFailedException(group, failed.partition(), e);
            Log.write(Level.ERROR, name + " ends", bug);
            loop.execute(() -> {
              error = Objects.requireNonNullElse(error, bug);
              leave();
            });
          }
        });
  }
}
