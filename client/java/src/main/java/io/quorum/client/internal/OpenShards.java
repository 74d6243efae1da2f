package io.quorum.client.internal;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The shards whose sends the close of their client must flush. Any thread may call this class. */
final class OpenShards {
  private final EventLoop loop;
  private final long timeoutMs;
  private final Set<OwnedShard> shards = ConcurrentHashMap.newKeySet();
  private volatile boolean closing;

  OpenShards(EventLoop loop, long timeoutMs) {
    this.loop = loop;
    this.timeoutMs = timeoutMs;
  }

  void add(OwnedShard shard) {
    shards.add(shard);
    if (closing) {
      loop.execute(() -> shard.limitAppends(timeoutMs));
    }
  }

  /** A shard that ends during the close stays, because a failed send may have ended it. */
  void remove(OwnedShard shard) {
    if (!closing) {
      shards.remove(shard);
    }
  }

  /** Gives the appends the client's timeout, because those of a shard have none by default. */
  void beginClose() {
    closing = true;
    loop.execute(() -> shards.forEach(shard -> shard.limitAppends(timeoutMs)));
  }

  /** Returns the buffers of the shards whose function has returned. */
  List<AppendBuffer> unattended() {
    return shards.stream().filter(OwnedShard::hasReturned).map(shard -> shard.buffer).toList();
  }

  List<AppendBuffer> all() {
    return shards.stream().map(shard -> shard.buffer).toList();
  }

  void clear() {
    shards.clear();
  }
}
