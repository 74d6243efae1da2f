package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.grpc.Channel;
import io.grpc.Status;
import io.quorum.client.BatchHandler;
import io.quorum.client.ConsumeOptions;
import io.quorum.client.GetOptions;
import io.quorum.client.KV;
import io.quorum.client.KeyState;
import io.quorum.client.LeadOptions;
import io.quorum.client.Member;
import io.quorum.client.Owners;
import io.quorum.client.OwnersWatch;
import io.quorum.client.Producer;
import io.quorum.client.ProducerOptions;
import io.quorum.client.QuorumClient;
import io.quorum.client.QuorumException;
import io.quorum.client.RefusedException;
import io.quorum.client.ShardFunction;
import io.quorum.client.Start;
import io.quorum.client.Table;
import io.quorum.client.Tail;
import io.quorum.client.TailMany;
import io.quorum.client.TailOptions;
import io.quorum.client.UnknownOutcomeException;
import io.quorum.v1.CreateTopicRequest;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The {@link QuorumClient}. Any thread may call this class. */
public final class ClientCore implements QuorumClient {
  private static final long TOPIC_POLL_MS = 50;

  final EventLoop loop = new EventLoop(this::onCrash);
  final Cluster cluster;
  final long timeoutMs;
  final long tableBytesMax;
  final int batchBytes;
  final OpenShards shards;
  final ExitFlush exit;
  private final TailMultiplexer tables;
  final LockLine.Table lockLines = new LockLine.Table();
  private final Channel channel;
  private final Set<Resource> resources = ConcurrentHashMap.newKeySet();
  private final Map<String, KeyWriter> keyWriters = new ConcurrentHashMap<>();
  // Guarded by this.
  private @Nullable Failure closed;

  private ClientCore(
      List<String> seeds,
      boolean direct,
      Credentials credentials,
      long timeoutMs,
      long tableBytesMax,
      int batchBytes) {
    this.timeoutMs = timeoutMs;
    this.tableBytesMax = tableBytesMax;
    this.batchBytes = batchBytes;
    cluster = new Cluster(loop, seeds, direct, credentials);
    shards = new OpenShards(loop, timeoutMs);
    exit = new ExitFlush(timeoutMs, this::buffers);
    tables = new TailMultiplexer(cluster, false);
    channel = new StubChannel(this, seeds.get(0));
  }

  public static QuorumClient connect(
      List<String> seeds,
      boolean direct,
      Credentials credentials,
      long timeoutMs,
      long tableBytesMax,
      int batchBytes) {
    var client = new ClientCore(seeds, direct, credentials, timeoutMs, tableBytesMax, batchBytes);
    try {
      client.awaitNode(timeoutMs);
      client.exit.register();
      client.loop.workers().execute(Log::warmUp);
      client.loop.workers().execute(Failure::warmUp);
      return client;
    } catch (QuorumException e) {
      client.close();
      throw e;
    }
  }

  @Override
  public void createTopic(String name, int partitions, Map<String, String> config) {
    Checks.atLeast("partitions", partitions, 1);
    var request =
        CreateTopicRequest.newBuilder()
            .setName(Checks.name("name", name))
            .setPartitions(partitions);
    requireNonNull(config, "config")
        .forEach((key, value) ->
            request.putConfig(
                requireNonNull(key, "a key of config"),
                requireNonNull(value, () -> "config " + key)));
    long deadline = Time.now() + timeoutMs;
    try {
      Requests.createTopic(cluster, request.build()).await(timeoutMs);
    } catch (QuorumException e) {
      if (!e.reason().equals("TOPIC_ALREADY_EXISTS")) {
        throw e;
      }
    }
    awaitTopic(name, deadline);
  }

  /** The client's node may learn of a topic a moment after the controller. This is best effort. */
  private void awaitTopic(String name, long deadline) {
    while (Time.now() < deadline) {
      try {
        Requests.describeTopic(cluster, name).await(deadline - Time.now());
        return;
      } catch (RefusedException e) {
        if (!e.reason().equals("UNKNOWN_TOPIC_OR_PARTITION")) {
          return;
        }
        LockSupport.parkNanos(MILLISECONDS.toNanos(TOPIC_POLL_MS));
      }
    }
  }

  @Override
  public KeyState get(String topic, ByteString key, GetOptions options) {
    Values.Key state =
        Keys.get(
            cluster,
            Checks.name("topic", topic),
            requireNonNull(key, "key"),
            requireNonNull(options, "options"),
            timeoutMs);
    resources(TopicProducer.class).forEach(producer -> producer.warnIfOutgrown(state));
    return state;
  }

  @Override
  public KV kv(String topic) {
    return new TopicKeys(this, Checks.name("topic", topic), OptionalInt.empty(), false, timeoutMs);
  }

  @Override
  public Producer producer(String topic) {
    return producer(topic, ProducerOptions.builder().build());
  }

  @Override
  public Producer producer(String topic, ProducerOptions options) {
    requireNonNull(options, "options");
    var answer = Requests.describeTopic(cluster, Checks.name("topic", topic)).await(timeoutMs);
    return open(new TopicProducer(this, answer.getTopic(), options), producer -> {});
  }

  @Override
  public Tail tail(String topic, int partition, Start start, TailOptions options) {
    return open(new TailSet(this, options), set -> set.add(topic, partition, start))
        .asTail(topic, partition);
  }

  @Override
  public TailMany tailMany(TailOptions options) {
    return open(new TailSet(this, options), set -> {});
  }

  @Override
  public Table table(String topic, int partition) {
    return open(
        new OpenTable(this, tables, TopicPartition.checked(topic, partition)), OpenTable::load);
  }

  @Override
  public Member lead(String topic, LeadOptions options, ShardFunction function) {
    var member =
        new GroupMember(
            this,
            Checks.name("topic", topic),
            requireNonNull(options, "options"),
            requireNonNull(function, "function"));
    return open(member, GroupMember::open);
  }

  @Override
  public Member consume(String topic, String group, ConsumeOptions options, BatchHandler handler) {
    var member =
        new GroupConsumer(
            this,
            Checks.name("topic", topic),
            Checks.name("group", group),
            requireNonNull(options, "options"),
            requireNonNull(handler, "handler"));
    return open(member, GroupConsumer::open);
  }

  @Override
  public Owners owners(String topic, String group) {
    var call =
        Requests.describeOwners(cluster, Checks.name("topic", topic), Checks.name("group", group));
    return OwnersStream.convert(call.await(timeoutMs).getOwners());
  }

  @Override
  public OwnersWatch watchOwners(String topic, String group) {
    var watch = new OwnersStream(this, Checks.name("topic", topic), Checks.name("group", group));
    return open(watch, OwnersStream::open);
  }

  @Override
  public Channel channel() {
    return channel;
  }

  @Override
  public void close() {
    var errors = new ArrayList<QuorumException>();
    try {
      shards.beginClose();
      // A handover waits only for the sends of a function that still runs.
      drain(shards.unattended(), errors);
      // The members go next, because their functions may still use their shards and other objects.
      List<LeavingMember> members = resources(LeavingMember.class);
      members.forEach(member -> loop.execute(member::leave));
      members.forEach(Member::close);
      drain(buffers(), errors);
      resources(OpenTable.class).forEach(OpenTable::close);
    } finally {
      shutDown(Failure.closed("client"));
      Log.flush();
    }
    if (!errors.isEmpty()) {
      // A refusal must not hide that another append may be in the log.
      var unknown = errors.stream().filter(UnknownOutcomeException.class::isInstance);
      throw unknown.findFirst().orElse(errors.getFirst());
    }
  }

  private List<AppendBuffer> buffers() {
    var buffers = new ArrayList<>(shards.all());
    resources(TopicProducer.class).forEach(producer -> buffers.add(producer.buffer));
    return buffers;
  }

  private void drain(List<AppendBuffer> buffers, List<QuorumException> errors) {
    // All appends then have their deadlines, so an outage costs one timeout in all.
    buffers.forEach(buffer -> buffer.close(Failure.closed("client")));
    for (AppendBuffer buffer : buffers) {
      try {
        if (loop.inCallback()) {
          buffer.flushInCallback();
        } else {
          buffer.flush();
        }
      } catch (QuorumException e) {
        errors.add(e);
      }
    }
  }

  /** Waits until the client has a usable connection. */
  Connection awaitNode(long limitMs) {
    var outcome = new Outcome<Connection>();
    var retry = new Retry(cluster);
    EventLoop.Timer deadline = loop.newTimer();
    loop.execute(() -> {
      deadline.set(limitMs, () -> outcome.fail(retry.timeout().with(Failure.Effect.REFUSED)));
      findNode(retry, outcome);
    });
    try {
      return outcome.await(loop);
    } finally {
      loop.execute(deadline::cancel);
    }
  }

  private void findNode(Retry retry, Outcome<Connection> outcome) {
    cluster.acquire(
        outcome::succeed,
        failure -> {
          if (outcome.isDecided() || !retry.schedule(failure, () -> findNode(retry, outcome))) {
            outcome.fail(failure);
          }
        });
  }

  KeyWriter keyWriter(String topic) {
    return keyWriters.computeIfAbsent(topic, name -> new KeyWriter(cluster));
  }

  void forget(Resource resource) {
    resources.remove(resource);
  }

  <T extends Resource> T open(T resource, Consumer<T> opener) {
    synchronized (this) {
      if (closed != null) {
        throw closed.toRefusal();
      }
      resources.add(resource);
    }
    try {
      opener.accept(resource);
      return resource;
    } catch (RuntimeException e) {
      loop.execute(() -> resource.abort(Failure.closed("call")));
      throw e;
    }
  }

  private <T> List<T> resources(Class<T> type) {
    return resources.stream().filter(type::isInstance).map(type::cast).toList();
  }

  private synchronized void shutDown(Failure cause) {
    if (closed == null) {
      closed = cause;
      exit.unregister();
      shards.clear();
      loop.execute(() -> cluster.close(cause));
      // One task each, so that a broken object does not keep the others open.
      resources.forEach(resource -> loop.execute(() -> resource.abort(cause)));
    }
  }

  private void onCrash(Throwable error) {
    shutDown(Failure.local(Status.Code.INTERNAL, "", "the client has failed: " + error));
    Log.write(Level.ERROR, "the client has failed, and is closed", error);
  }
}
