package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import io.quorum.client.Owners;
import io.quorum.client.OwnersWatch;
import io.quorum.client.Token;
import io.quorum.v1.Holding;
import io.quorum.v1.LeadServiceGrpc;
import io.quorum.v1.WatchOwnersRequest;
import io.quorum.v1.WatchOwnersResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/** The {@link OwnersWatch}. Any thread may call its public methods. */
final class OwnersStream implements OwnersWatch, Resource, Call.Listener<WatchOwnersResponse> {
  // A new coordinator knows only the members that have rejoined. So after a reconnect, states in
  // which a partition has lost its owner are held back for this time.
  private static final long HOLD_MS = 5000;

  private final ClientCore client;
  private final WatchOwnersRequest.Builder request;
  private final Retry retry;
  private final EventLoop.Timer deadline;
  private final EventLoop.Timer hold;
  private final Outcome<Owners> first = new Outcome<>();
  private @Nullable Call<WatchOwnersRequest, WatchOwnersResponse> call;
  private @Nullable Owners published;
  private @Nullable Owners newest;
  private boolean reconnected;
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition changed = lock.newCondition();
  // These change under the lock.
  private @Nullable Owners unpolled;
  private volatile @Nullable Failure failure;

  OwnersStream(ClientCore client, String topic, String group) {
    this.client = client;
    request = WatchOwnersRequest.newBuilder().setTopic(topic).setName(group);
    retry = new Retry(client.cluster);
    deadline = client.loop.newTimer();
    hold = client.loop.newTimer();
  }

  static Owners convert(io.quorum.v1.Owners owners) {
    var members = new ArrayList<Owners.Owner>();
    for (var member : owners.getMembersList()) {
      var tokens = new TreeMap<Integer, Token>();
      for (Holding held : member.getPartitionsList()) {
        tokens.put(held.getPartition(), new Token(held.getLeaderEpoch(), held.getToken()));
      }
      members.add(
          new Values.GroupOwner(
              member.getMember(),
              member.getAddress(),
              Collections.unmodifiableMap(tokens),
              List.copyOf(member.getStandbyList()),
              member.getDisconnected(),
              member.getLeaving()));
    }
    return new Values.Group(
        List.copyOf(members), List.copyOf(owners.getUnownedList()), owners.getPartitionCount());
  }

  /** Waits for the first state. Only this wait has a time limit. */
  void open() {
    client.loop.execute(() -> {
      deadline.set(client.timeoutMs, () -> abort(retry.timeout()));
      connect();
    });
    var _ = first.await(client.loop);
  }

  @Override
  public Optional<Owners> poll(Duration timeout) throws InterruptedException {
    long nanos = Checks.waitNanos(timeout);
    lock.lockInterruptibly();
    try {
      while (unpolled == null && failure == null && nanos > 0) {
        nanos = changed.awaitNanos(nanos);
      }
      Failure cause = failure;
      if (cause != null) {
        throw cause.toRefusal();
      }
      Optional<Owners> owners = Optional.ofNullable(unpolled);
      unpolled = null;
      return owners;
    } finally {
      lock.unlock();
    }
  }

  @Override
  public void close() {
    Failure closed = Failure.closed("watch");
    change(() -> failure = closed);
    client.loop.execute(() -> abort(closed));
  }

  @Override
  public void abort(Failure cause) {
    change(() -> failure = Objects.requireNonNullElse(failure, cause));
    first.fail(cause.with(Failure.Effect.REFUSED));
    retry.cancel();
    deadline.cancel();
    hold.cancel();
    if (call != null) {
      call.cancel();
    }
    client.forget(this);
  }

  @Override
  public void onMessage(WatchOwnersResponse message) {
    requireNonNull(call).expectNothing();
    call.requestNext();
    deadline.cancel();
    retry.reset();
    retry.markEstablished();
    if (message.getOwners().hasTopicId()) {
      request.setTopicId(message.getOwners().getTopicId());
    }
    newest = convert(message.getOwners());
    if (!reconnected
        || published == null
        || Set.copyOf(published.unowned()).containsAll(newest.unowned())) {
      publish();
    } else if (!hold.isSet()) {
      hold.set(HOLD_MS, this::publish);
    }
  }

  @Override
  public void onEnd(@Nullable Failure status) {
    Failure cause = Call.orEarlyEnd(status);
    client.cluster.blame(requireNonNull(call).connection, cause);
    reconnect(cause);
  }

  private void connect() {
    client.cluster.acquire(
        connection -> {
          if (failure == null) {
            call = new Call<>(connection, LeadServiceGrpc.getWatchOwnersMethod(), this);
            call.send(request.setClusterId(client.cluster.id()).build());
            call.halfClose();
            call.expect(0, retry.attemptMs(false));
          }
        },
        this::reconnect);
  }

  private void reconnect(Failure cause) {
    reconnected = true;
    hold.cancel();
    if (failure != null || !retry.schedule(cause, this::connect)) {
      abort(cause);
    }
  }

  private void publish() {
    Owners owners = requireNonNull(newest);
    hold.cancel();
    reconnected = false;
    published = owners;
    change(() -> unpolled = owners);
    first.succeed(owners);
  }

  private void change(Runnable writer) {
    lock.lock();
    try {
      writer.run();
      changed.signalAll();
    } finally {
      lock.unlock();
    }
  }
}
