package io.quorum.client;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.grpc.Channel;
import io.quorum.client.internal.Addresses;
import io.quorum.client.internal.Checks;
import io.quorum.client.internal.ClientCore;
import io.quorum.client.internal.Credentials;
import io.quorum.client.internal.Partitioner;
import io.quorum.client.internal.TlsFiles;
import io.quorum.client.internal.TokenSource;
import io.quorum.v1.KeyServiceGrpc;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A connection to a cluster. One client serves a whole process. Its threads are daemons, but a
 * shutdown hook waits for its open sends; see {@link Writer#send}.
 *
 * <pre>{@code
 * try (var client = QuorumClient.builder("a:7101,b:7101").connect();
 *     var member = client.lead("orders", shard -> {
 *       if (shard.table().get("k").isEmpty()) {
 *         shard.put("k", "v");
 *       }
 *       shard.awaitEnd();
 *     })) {
 *   member.await();
 * }
 * }</pre>
 */
public interface QuorumClient extends AutoCloseable {
  /**
   * Begins to configure a client.
   *
   * @param bootstrap {@code HOST:PORT} of one or more nodes, separated by commas
   * @throws IllegalArgumentException if the list is empty or has a malformed address
   */
  static Builder builder(String bootstrap) {
    return new Builder(Addresses.parse(bootstrap));
  }

  /**
   * Returns the partition to which a producer sends a key. Kafka's Java client agrees. On a topic
   * with {@code key.partitioner=prefix}, pass only the key's first component, such as its tenant.
   */
  static int partitionOf(ByteString key, int partitions) {
    return Partitioner.partitionOf(requireNonNull(key, "key"), partitions);
  }

  /** Returns the partition of a key in UTF-8. */
  static int partitionOf(String key, int partitions) {
    return partitionOf(Checks.utf8("key", key), partitions);
  }

  /**
   * Creates a topic with the default replication factor, unless the name exists. An existing topic
   * keeps its partitions and settings.
   *
   * @param config the topic's settings, such as {@code cleanup.policy=compact}
   */
  void createTopic(String name, int partitions, Map<String, String> config);

  /**
   * Reads one key of a topic with {@code cleanup.policy=compact}. The result covers every append
   * that was acknowledged before the call, unless it may be stale. A {@link #table} saves the round
   * trip if you read often.
   */
  KeyState get(String topic, ByteString key, GetOptions options);

  /** Reads a key in UTF-8, with the default options. */
  default KeyState get(String topic, String key) {
    return get(topic, Checks.utf8("key", key), GetOptions.builder().build());
  }

  /** Returns the keys, watches and locks of a topic. This makes no call, and needs no closing. */
  KV kv(String topic);

  /** Opens an idempotent producer for a topic that exists. */
  Producer producer(String topic);

  /** Opens a producer with options. */
  Producer producer(String topic, ProducerOptions options);

  /** Follows the committed records of one partition. */
  default Tail tail(String topic, int partition, Start start) {
    return tail(topic, partition, start, TailOptions.builder().build());
  }

  /** Follows one partition with options. */
  Tail tail(String topic, int partition, Start start, TailOptions options);

  /** Follows any number of partitions over one stream. The set is empty at first. */
  default TailMany tailMany() {
    return tailMany(TailOptions.builder().build());
  }

  /** Follows any number of partitions with options. */
  TailMany tailMany(TailOptions options);

  /** Loads the last value of each key of a partition, and keeps following the partition. */
  Table table(String topic, int partition);

  /** Joins the topic's default group; see {@link #lead(String, LeadOptions, ShardFunction)}. */
  default Member lead(String topic, ShardFunction function) {
    return lead(topic, LeadOptions.builder().build(), function);
  }

  /**
   * Joins a group whose members share the topic's partitions, and returns once it has joined. The
   * member runs the function on a new thread for each partition that it is granted. A topic of one
   * partition gives plain leader election.
   */
  Member lead(String topic, LeadOptions options, ShardFunction function);

  /** Consumes with the default options. */
  default Member consume(String topic, String group, BatchHandler handler) {
    return consume(topic, group, ConsumeOptions.builder().build(), handler);
  }

  /**
   * Joins a consumer group, and returns once it has joined. Its members share the topic's
   * partitions, and resume at the stored positions. Each record reaches a handler at least once,
   * and in the order of its partition.
   *
   * <p>A failure of the handler pauses only its partition. So does a position that is unreadable or
   * gone, because nothing is ever skipped by itself. An error of a whole topic ends the member.
   * Closing the member lets each handler finish its batch, so that no record is repeated.
   *
   * <p>The client needs the role {@code read} on the topic, and {@code fence} and {@code read} on
   * the group.
   *
   * <p>On a compacted input, the handler gets each change, and a deletion has no value. A position
   * that compaction overtakes is gone, and so is the start {@link Start#earliest()} if a snapshot
   * has replaced records. The error then ends with the {@code quorumctl seek} that moves the
   * position.
   *
   * @param topic the input, whose policy is not {@code snapshot}. With {@code compact}, it needs a
   *     {@code history.ms} above 0.
   * @param group the topic of the positions. It needs {@code cleanup.policy=compact}, no {@code
   *     key.partitioner}, and at least as many partitions as the input.
   * @throws RefusedException if a topic is missing or does not fit
   */
  Member consume(String topic, String group, ConsumeOptions options, BatchHandler handler);

  /**
   * Returns the coordinator's present view of a group, such as {@link LeadOptions#DEFAULT_GROUP}.
   */
  Owners owners(String topic, String group);

  /** Follows the owners of a group. */
  OwnersWatch watchOwners(String topic, String group);

  /**
   * Returns a channel for the stubs in {@code io.quorum.v1}, with this client's credentials. Each
   * call goes to a node of this cluster, and is given no deadline. Only the reads of {@link #keys}
   * and History are retried. Creating a call blocks while the client looks for a node.
   */
  Channel channel();

  /**
   * Returns the stub of KeyService on {@link #channel}. Get and List are retried, and a Watch on a
   * silent node ends with UNAVAILABLE. A write is one attempt, so give it a deadline. {@link #kv}
   * also retries writes, and resumes watches.
   */
  default KeyServiceGrpc.KeyServiceBlockingStub keys() {
    return KeyServiceGrpc.newBlockingStub(channel());
  }

  /**
   * Closes all members, whose functions may write until they return. Then refuses new sends,
   * flushes all shards and producers, and closes the tails, tables, watches and connections. An
   * outage delays the flush of the open sends by one timeout in all. Locks are lost, and their keys
   * expire.
   *
   * @throws QuorumException as {@link Producer#close()} does, after all is closed
   */
  @Override
  void close();

  /**
   * The options of a client. A bad value throws {@link IllegalArgumentException}, and null throws
   * {@link NullPointerException}. Both name the option. A builder belongs to one thread.
   */
  final class Builder {
    private final List<String> bootstrap;
    private long timeoutMs = 30_000;
    private long tableBytesMax = Math.min(4L << 30, Runtime.getRuntime().maxMemory() / 2);
    private int batchBytes = 512 << 10;
    private boolean direct;
    private boolean tls;
    private @Nullable Path tlsDir;
    private @Nullable String tlsServerName;
    private @Nullable Path tokenFile;
    private @Nullable Supplier<String> token;

    private Builder(List<String> bootstrap) {
      this.bootstrap = bootstrap;
    }

    /**
     * Limits all attempts of one call, except the appends of shards. The default is 30 s.
     *
     * <p>It also limits opening a table, so raise it on a slow link. Heartbeats wait there behind
     * large messages, so raise {@code lead.timeout.ms} too.
     */
    public Builder timeout(Duration timeout) {
      timeoutMs = Checks.positiveMillis("timeout", timeout);
      return this;
    }

    /**
     * Fails a table or watch whose rows need more memory. The default is half the heap, at most 4
     * GiB.
     */
    public Builder tableBytesMax(long bytes) {
      tableBytesMax = Checks.atLeast("tableBytesMax", bytes, 1);
      return this;
    }

    /**
     * Limits a batch of several appends, for producers and shards. The default is 512 KiB, and the
     * maximum 4 MiB. A producer has up to five batches of a partition in flight, and a shard one,
     * so larger batches raise the rate between regions. On a slow link, they delay all other calls.
     */
    public Builder batchBytes(int bytes) {
      batchBytes = (int) Checks.between("batchBytes", bytes, 1, 4 << 20);
      return this;
    }

    /** Uses only the bootstrap addresses, and not those that the nodes advertise. */
    public Builder direct(boolean direct) {
      this.direct = direct;
      return this;
    }

    /** Uses TLS with the JVM's trust store. {@link #tlsDir} does not need this. */
    public Builder tls(boolean tls) {
      this.tls = tls;
      return this;
    }

    /**
     * Uses TLS with the PEM files of a directory: {@code ca.crt}, or {@code tls.crt} and {@code
     * tls.key} for mTLS, or all three. Each new connection reads them again. If they are missing or
     * corrupt then, the last valid content stays in use.
     */
    public Builder tlsDir(Path directory) {
      tlsDir = Checks.path("tlsDir", directory);
      return this;
    }

    /**
     * Expects this DNS name in the nodes' certificates, instead of their host names. It must be a
     * DNS name, not a URI, and also becomes the HTTP/2 authority. A host such as {@code quorum_1}
     * needs it with TLS, because Java matches no certificate against a name with an underscore.
     */
    public Builder tlsServerName(String name) {
      tlsServerName = Addresses.checkHost("tlsServerName", name);
      return this;
    }

    /**
     * Sends the bearer token in this file, which is read every minute and after a rejection. If it
     * is missing or corrupt then, the last valid token stays in use.
     */
    public Builder tokenFile(Path file) {
      tokenFile = Checks.path("tokenFile", file);
      return this;
    }

    /** Sends a bearer token, which the client asks for every minute and after a rejection. */
    public Builder token(Supplier<String> supplier) {
      token = requireNonNull(supplier, "token");
      return this;
    }

    /**
     * Waits until a node has answered.
     *
     * @throws IllegalArgumentException before any call, if options conflict or a file is unusable
     * @throws RefusedException if no node answers in time, or the credentials are rejected
     */
    public QuorumClient connect() {
      if (token != null && tokenFile != null) {
        throw new IllegalArgumentException("token and tokenFile are mutually exclusive");
      }
      requireTls("token", token);
      requireTls("tokenFile", tokenFile);
      requireTls("tlsServerName", tlsServerName);
      TokenSource tokens = null;
      if (tokenFile != null) {
        tokens = TokenSource.ofFile(tokenFile);
      } else if (token != null) {
        tokens = TokenSource.ofSupplier(token);
      }
      TlsFiles files = tlsDir == null ? null : new TlsFiles(tlsDir);
      var credentials = new Credentials(tls, files, tlsServerName, tokens);
      return ClientCore.connect(
          bootstrap, direct, credentials, timeoutMs, tableBytesMax, batchBytes);
    }

    private void requireTls(String option, @Nullable Object value) {
      if (value != null && !tls && tlsDir == null) {
        throw new IllegalArgumentException(option + " needs TLS; also set tlsDir or tls");
      }
    }
  }
}
