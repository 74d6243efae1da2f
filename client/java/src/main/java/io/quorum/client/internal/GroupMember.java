package io.quorum.client.internal;

import io.quorum.client.LeadOptions;
import io.quorum.client.Member;
import io.quorum.client.QuorumException;
import io.quorum.client.ShardFailedException;
import io.quorum.client.ShardFunction;
import io.quorum.v1.Holding;
import io.quorum.v1.LeadRequest;
import io.quorum.v1.LeadResponse;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * The {@link Member}; see docs/client-contract.md, "When a shard ends". Any thread may call {@code
 * open}, {@code await} and {@code close}.
 *
 * <p>A shard that has ended stays among the claims until its release is sent. Without the claim, a
 * new coordinator would wait a whole timeout for the partition's owner. Heartbeats go on until the
 * last function has returned, so that no successor starts earlier.
 */
final class GroupMember implements LeavingMember, LeadSession.Listener, OwnedShard.Listener {
  private final ClientCore client;
  private final EventLoop loop;
  private final String topic;
  private final LeadOptions options;
  private final ShardThreads threads;
  private final LeadRequest.Join identity;
  private final LeadSession session;
  private final MemberTables tables;
  private final BlockedWatch blocked;
  private final RestartBackoff backoff = new RestartBackoff();
  private final EventLoop.Timer leaseTimer;
  // Limits the first join, then the handover, and then the wait for the functions.
  private final EventLoop.Timer deadline;
  private final EventLoop.Timer reportTimer;
  private final Outcome<Boolean> firstJoin = new Outcome<>();
  private final CountDownLatch closed = new CountDownLatch(1);
  // Follows `closed`, once no function runs.
  private final CountDownLatch done = new CountDownLatch(1);

  private final Map<Integer, OwnedShard> claims = new HashMap<>();
  private final Map<Integer, OwnedShard> running = new HashMap<>();
  private final Set<Integer> standby = new HashSet<>();
  // The standby partitions that were not reported as ready, and those among them that are.
  private final Set<Integer> unready = new HashSet<>();
  private final Set<Integer> ready = new HashSet<>();
  // The claims whose release is not sent yet.
  private final Set<OwnedShard> finished = new HashSet<>();
  // With leaveOnHang, the member stays out of the group until these functions have returned.
  private final Set<OwnedShard> hung = new HashSet<>();
  private boolean outside;
  private boolean leaving;
  private boolean handoverIsTimed;
  private boolean stopped;
  private long topicId;
  private long groupTimeoutMs;
  private volatile long leaseUntil;
  private volatile @Nullable QuorumException error;

  GroupMember(ClientCore client, String topic, LeadOptions options, ShardFunction function) {
    this.client = client;
    this.topic = topic;
    this.options = options;
    loop = client.loop;
    threads = new ShardThreads(loop, topic, options, function);
    identity = LeadSession.newIdentity(topic, options);
    session = new LeadSession(client.cluster, this);
    tables = new MemberTables(client, topic, session, this::onTableUpdate);
    blocked = new BlockedWatch(loop, topic, session, claims.values());
    leaseTimer = loop.newTimer();
    deadline = loop.newTimer();
    reportTimer = loop.newTimer();
  }

  /** Waits for the first join. Later ones have no time limit. */
  void open() {
    loop.execute(() -> {
      if (!stopped) {
        deadline.set(client.timeoutMs, () -> abort(session.timeout()));
        blocked.start();
        session.start();
      }
    });
    var _ = firstJoin.await(loop);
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
      if (!threads.includeCaller() && !loop.inCallback()) {
        closed.await();
      }
    } catch (InterruptedException e) {
      loop.execute(this::stop);
      Thread.currentThread().interrupt();
    }
  }

  @Override
  public void leave() {
    if (!leaving) {
      leaving = true;
      sendLeave();
      // A function gets the group's timeout, even if that of the client is shorter.
      deadline.set(running.isEmpty() ? 0 : groupTimeoutMs, this::timeHandover);
      if (!leaseHolds()) {
        onLeaseOver();
      }
      onDisconnected();
    }
  }

  private void timeHandover() {
    if (!handoverIsTimed) {
      handoverIsTimed = true;
      deadline.set(client.timeoutMs, this::stop);
    }
  }

  @Override
  public void abort(Failure cause) {
    if (!firstJoin.isDecided()) {
      firstJoin.fail(cause.with(Failure.Effect.REFUSED));
    } else if (!stopped && !(leaving && client.cluster.isClosed())) {
      noteError(cause.toRefusal());
    }
    stop();
  }

  private void stop() {
    if (!stopped) {
      // A function may never return, such as one that waits in System.exit for a shutdown hook.
      deadline.set(groupTimeoutMs, this::disconnect);
    }
    leaving = true;
    stopped = true;
    firstJoin.fail(Failure.closed("client"));
    leaseTimer.cancel();
    blocked.stop();
    List.copyOf(claims.values()).forEach(OwnedShard::lose);
    if (running.isEmpty()) {
      disconnect();
      done.countDown();
    }
  }

  private void disconnect() {
    deadline.cancel();
    report();
    session.stop();
    tables.dropAll();
    client.forget(this);
    closed.countDown();
  }

  private void noteError(QuorumException cause) {
    // The program may never call await.
    Log.write(Level.ERROR, "the member of " + topic + " ends", cause);
    error = Objects.requireNonNullElse(error, cause);
  }

  // The session's events.

  @Override
  public LeadRequest.Join.Builder newJoin() {
    LeadRequest.Join.Builder join = identity.toBuilder();
    claims.values().forEach(shard -> join.addClaims(shard.holding()));
    return topicId == 0 ? join : join.setTopicId(topicId);
  }

  @Override
  public void onMessage(LeadResponse message) {
    if (message.hasJoined()) {
      onJoined(message.getJoined());
    } else if (!stopped) {
      message.getStandby().getRemoveList().forEach(this::removeStandby);
      message.getStandby().getAddList().forEach(this::addStandby);
      message.getGrant().getPartitionsList().forEach(this::onGrant);
    }
    claimsAmong(message.getRevoke().getPartitionsList()).forEach(OwnedShard::revoke);
    claimsAmong(message.getLost().getPartitionsList()).forEach(this::dropClaim);
  }

  @Override
  public void onLease(long until) {
    if (stopped) {
      return;
    }
    boolean lapsed = !leaseHolds();
    if (lapsed) {
      // The timer is late after a pause of the process.
      onLeaseOver();
    }
    leaseUntil = until;
    leaseTimer.set(until - Time.now(), this::onLeaseOver);
    if (lapsed) {
      List.copyOf(claims.keySet()).forEach(this::startIfReady);
    }
  }

  /** A member that leaves needs no coordinator once its shards have ended. */
  @Override
  public void onDisconnected() {
    if (leaving && !stopped && !session.isJoined() && finished.size() == claims.size()) {
      stop();
    }
  }

  @Override
  public boolean isLeaving() {
    return leaving || !hung.isEmpty();
  }

  @Override
  public void onLeft() {
    outside = true;
    keepOnly(Set.of());
    if (leaving) {
      stop();
    }
    rejoinIfNoneHangs();
  }

  @Override
  public void onFailure(Failure failure) {
    abort(failure);
  }

  private void onJoined(LeadResponse.Joined joined) {
    if (!leaving) {
      deadline.cancel();
    }
    firstJoin.succeed(true);
    topicId = joined.getTopicId();
    groupTimeoutMs = Time.millis(joined.getTimeout());
    keepOnly(Set.copyOf(claimsAmong(joined.getClaimsList())));
    if (isLeaving()) {
      sendLeave();
    }
    report();
  }

  private void onLeaseOver() {
    if (running.values().stream().anyMatch(shard -> !shard.ended())) {
      Log.write(Level.WARNING, topic + ": the lease has expired, so all shards are lost");
    }
    // A shard that has not started has done nothing under the old lease.
    claims.values().stream()
        .filter(shard -> shard.started || leaving)
        .toList()
        .forEach(OwnedShard::lose);
  }

  private boolean leaseHolds() {
    return Time.now() < leaseUntil;
  }

  private void sendLeave() {
    session.send(LeadRequest.newBuilder().setLeave(LeadRequest.Leave.getDefaultInstance()));
  }

  private void rejoinIfNoneHangs() {
    if (outside && !leaving && hung.stream().noneMatch(this::isRunning)) {
      outside = false;
      hung.clear();
      session.start();
    }
  }

  // Claims.

  private void onGrant(LeadResponse.Grant.Partition grant) {
    int partition = grant.getPartition();
    OwnedShard older = claims.get(partition);
    if (older != null) {
      dropClaim(older);
    }
    removeStandby(partition);
    TableFeed feed =
        options.noTable() ? null : tables.retain(partition, topicId, backoff.leftMs(partition));
    var place = new TopicPartition(topic, partition);
    boolean stops = options.stopAtFailure();
    var shard = new OwnedShard(client, place, topicId, grant, feed, stops, this::leaseHolds, this);
    claims.put(partition, shard);
    client.shards.add(shard);
    startIfReady(partition);
  }

  private List<OwnedShard> claimsAmong(List<Holding> holdings) {
    var found = new ArrayList<OwnedShard>();
    for (Holding holding : holdings) {
      OwnedShard shard = claims.get(holding.getPartition());
      if (shard != null && shard.grant.getToken() == holding.getToken()) {
        found.add(shard);
      }
    }
    return found;
  }

  private void keepOnly(Set<OwnedShard> kept) {
    claims.values().stream()
        .filter(shard -> !kept.contains(shard))
        .toList()
        .forEach(this::dropClaim);
    List.copyOf(standby).forEach(this::removeStandby);
  }

  private void dropClaim(OwnedShard shard) {
    claims.remove(shard.partition(), shard);
    finished.remove(shard);
    shard.lose();
    reviewTable(shard.partition());
  }

  @Override
  public void onEnded(OwnedShard shard) {
    if (isRunning(shard)) {
      shard.timer.set(groupTimeoutMs, () -> onHang(shard));
    } else {
      release(shard);
    }
  }

  private void release(OwnedShard shard) {
    shard.timer.cancel();
    client.shards.remove(shard);
    shard.lose();
    if (shard.equals(claims.get(shard.partition()))) {
      finished.add(shard);
      reportSoon();
    }
    onDisconnected();
  }

  private void reportSoon() {
    if (!reportTimer.isSet()) {
      reportTimer.set(0, this::report);
    }
  }

  /** Sends one message for all standbys that have become ready, and one for all releases. */
  private void report() {
    if (session.isJoined() && !ready.isEmpty()) {
      session.send(
          LeadRequest.newBuilder()
              .setReady(LeadRequest.Ready.newBuilder().addAllPartitions(ready)));
      ready.clear();
    }
    if (session.isJoined() && !finished.isEmpty()) {
      var release = LeadRequest.Release.newBuilder();
      for (OwnedShard shard : List.copyOf(finished)) {
        release.addPartitions(shard.holding());
        dropClaim(shard);
      }
      session.send(LeadRequest.newBuilder().setRelease(release));
    }
  }

  // Functions.

  private boolean isRunning(OwnedShard shard) {
    return shard.equals(running.get(shard.partition()));
  }

  private void startIfReady(int partition) {
    OwnedShard shard = claims.get(partition);
    if (shard == null || shard.started || shard.ended() || running.containsKey(partition)) {
      return;
    }
    long pauseMs = backoff.leftMs(partition);
    if (pauseMs > 0) {
      shard.timer.set(pauseMs, () -> startIfReady(partition));
    } else if (shard.isLoaded() && leaseHolds()) {
      shard.started = true;
      running.put(partition, shard);
      threads.start(shard, thrown -> onReturned(shard, thrown));
    }
  }

  private void onReturned(OwnedShard shard, @Nullable Throwable thrown) {
    // An append that fails because the shard has ended is no fault of the function.
    if (thrown != null && (shard.held() || !isFromLibrary(thrown))) {
      onShardFailed(shard.partition(), thrown);
    }
    running.remove(shard.partition());
    if (thrown != null || shard.ended()) {
      release(shard);
    }
    startIfReady(shard.partition());
    rejoinIfNoneHangs();
    if (stopped) {
      stop();
    } else if (leaving && running.isEmpty()) {
      timeHandover();
    }
  }

  private static boolean isFromLibrary(Throwable thrown) {
    boolean wrapped = thrown instanceof CompletionException || thrown instanceof ExecutionException;
    return (wrapped ? thrown.getCause() : thrown) instanceof QuorumException;
  }

  private void onHang(OwnedShard shard) {
    String text = "the function still runs " + groupTimeoutMs + " ms after the end of its shard";
    var hang = new ShardFailedException(topic, shard.partition(), new TimeoutException(text));
    String remedy = options.leaveOnHang() ? "; leaving the group until it returns" : "";
    Log.write(Level.ERROR, hang.getMessage() + remedy);
    if (options.leaveOnHang()) {
      if (!isLeaving()) {
        sendLeave();
      }
      hung.add(shard);
      release(shard);
    }
    notifyUser(hang);
  }

  private void onShardFailed(int partition, Throwable cause) {
    var failed = new ShardFailedException(topic, partition, cause);
    if (options.restartOnError()) {
      restart(failed);
    } else {
      var _ = backoff.onFailure(partition);
      noteError(failed);
      leave();
    }
  }

  /** The member goes on, because programs rely on the next grant. But it must not spin silently. */
  @Override
  public void onWriteFailed(OwnedShard shard, QuorumException error) {
    restart(new ShardFailedException(topic, shard.partition(), error));
  }

  private void restart(ShardFailedException failed) {
    long pauseMs = backoff.onFailure(failed.partition());
    Log.write(
        Level.ERROR,
        "restarting %s:%d in %d ms: %s"
            .formatted(topic, failed.partition(), pauseMs, failed.getMessage()),
        failed.getCause());
    notifyUser(failed);
  }

  private void notifyUser(ShardFailedException failed) {
    loop.callbacks()
        .execute(() -> {
          try {
            options.onError().accept(failed);
          } catch (RuntimeException | Error e) {
            loop.execute(() -> {
              noteError(new ShardFailedException(topic, failed.partition(), e));
              leave();
            });
          }
        });
  }

  // Tables.

  private void addStandby(int partition) {
    standby.add(partition);
    unready.add(partition);
    reviewTable(partition);
    onTableUpdate(partition);
  }

  private void removeStandby(int partition) {
    standby.remove(partition);
    unready.remove(partition);
    ready.remove(partition);
    reviewTable(partition);
  }

  private void reviewTable(int partition) {
    if (options.noTable() || stopped) {
      return;
    }
    if (standby.contains(partition) || claims.containsKey(partition)) {
      tables.retain(partition, topicId, backoff.leftMs(partition));
    } else {
      tables.dropLater(partition);
    }
  }

  private void onTableUpdate(int partition) {
    TableFeed feed = tables.get(partition);
    Failure failure = feed == null ? null : feed.rows.failure();
    OwnedShard shard = claims.get(partition);
    if (failure != null) {
      onTableFailed(partition, failure);
    } else if (shard != null) {
      shard.onTableUpdate();
      startIfReady(partition);
    } else if ((feed == null || feed.subscription.hasCaughtUp()) && unready.remove(partition)) {
      ready.add(partition);
      reportSoon();
    }
  }

  private void onTableFailed(int partition, Failure failure) {
    if (MemberTables.endsAll(failure) || client.cluster.isClosed()) {
      abort(failure);
      return;
    }
    // After RECORDS_LOST, the rows only held records that a recovery has given up.
    if (!failure.is("RECORDS_LOST")) {
      onShardFailed(partition, failure.toRefusal());
    }
    OwnedShard shard = claims.get(partition);
    if (shard != null) {
      shard.lose();
    }
    tables.drop(partition);
    reviewTable(partition);
  }
}
