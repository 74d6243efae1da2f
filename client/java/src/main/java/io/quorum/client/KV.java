package io.quorum.client;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.quorum.client.internal.Checks;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;

/**
 * The keys of one compacted topic, through KeyService. Calls survive the loss of a node, and a
 * write commits at most once. Strings stand for their UTF-8.
 *
 * <p>A false condition throws {@link ConflictException}. A write throws {@link
 * UnknownOutcomeException} if its time ends after it was sent. If a node is lost during the call,
 * that can also happen to a write with {@code ifAbsent} or {@code ifValue}.
 *
 * <p>Concurrent gets and writes share calls of {@code KeyService.Batch}, for which they wait a
 * millisecond at most. Each keeps its own outcome and timeout.
 *
 * <p>A client has at most 64 concurrent stamped writes in a topic, and further ones wait.
 */
public interface KV {
  /** Returns a view whose calls have this limit instead of the client's {@code timeout}. */
  KV withTimeout(Duration timeout);

  /** Returns a view whose gets and lists any replica may answer without asking the leader. */
  KV withStaleReads();

  /**
   * Returns a view of one partition. A topic with several and no {@code key.partitioner} needs it.
   */
  KV partition(int index);

  /** Reads a key. The result covers every write that was acknowledged before the call. */
  Optional<Entry> get(ByteString key);

  /** Reads a key in UTF-8. */
  default Optional<Entry> get(String key) {
    return get(Checks.utf8("key", key));
  }

  /**
   * Reads any number of keys with few calls, and returns their entries in the order of the keys.
   * Each is an ordinary {@link #get} with its own timeout, so together they form no snapshot.
   *
   * @throws RefusedException if any get fails
   */
  List<Optional<Entry>> getMany(List<ByteString> keys);

  /** Reads keys in UTF-8. */
  default List<Optional<Entry>> getMany(Collection<String> keys) {
    return getMany(
        requireNonNull(keys, "keys").stream().map(key -> Checks.utf8("key", key)).toList());
  }

  /**
   * Returns all entries with a prefix, ordered by partition and key. They form no snapshot, but a
   * key that exists throughout appears exactly once. The timeout applies to each page.
   */
  List<Entry> list(ByteString prefix);

  /** Lists a prefix in UTF-8. */
  default List<Entry> list(String prefix) {
    return list(Checks.utf8("prefix", prefix));
  }

  /** Sets a key, and returns its new entry with the value, for later conditions. */
  default Entry put(ByteString key, ByteString value, WriteOptions options) {
    return txn(requireNonNull(options, "options").put(key, value)).get(0);
  }

  /** Sets a key without a condition or a TTL. */
  default Entry put(ByteString key, ByteString value) {
    return put(key, value, WriteOptions.builder().build());
  }

  /** Sets a key to a value, both in UTF-8. */
  default Entry put(String key, String value, WriteOptions options) {
    return put(Checks.utf8("key", key), Checks.utf8("value", value), options);
  }

  /** Sets a key in UTF-8, without a condition or a TTL. */
  default Entry put(String key, String value) {
    return put(key, value, WriteOptions.builder().build());
  }

  /** Deletes a key if the condition holds. The options must have no TTL. */
  default void delete(ByteString key, WriteOptions options) {
    txn(requireNonNull(options, "options").delete(key));
  }

  /** Deletes a key, which may be absent. */
  default void delete(ByteString key) {
    delete(key, WriteOptions.builder().build());
  }

  /** Deletes a key in UTF-8 if the condition holds. */
  default void delete(String key, WriteOptions options) {
    delete(Checks.utf8("key", key), options);
  }

  /** Deletes a key in UTF-8, which may be absent. */
  default void delete(String key) {
    delete(Checks.utf8("key", key));
  }

  /** Writes all keys or none, and returns the new entry of each put. */
  List<Entry> txn(Txn txn);

  /** Mirrors the keys with a prefix. This returns at once, and the watch reports any error. */
  Watch watch(ByteString prefix);

  /** Watches a prefix in UTF-8. */
  default Watch watch(String prefix) {
    return watch(Checks.utf8("prefix", prefix));
  }

  /**
   * Waits for a lock, runs the function once in this thread, and then deletes the key. The topic
   * needs {@code key.leases=true}. Waiters get the lock in the order of their calls, except within
   * 0.5 s of their limit. The lock is not reentrant. A waiter that has seen the lock taken outlasts
   * any outage. An interrupt ends the wait, but not the renewals, because the function may still be
   * working.
   *
   * @throws E if the function throws it, and the lock was held to the end
   * @throws LockLostException if the lock was lost before the function ended
   * @throws ConflictException if others hold the lock for longer than the options allow
   */
  <E extends Exception> void lock(ByteString key, LockOptions options, LockFunction<E> function)
      throws E;

  /** Locks a key in UTF-8. */
  default <E extends Exception> void lock(String key, LockOptions options, LockFunction<E> function)
      throws E {
    lock(Checks.utf8("key", key), options, function);
  }

  /** Locks a key in UTF-8, with the default options. */
  default <E extends Exception> void lock(String key, LockFunction<E> function) throws E {
    lock(key, LockOptions.builder().build(), function);
  }

  /** The last write of a key. */
  interface Entry {
    /** Returns the key. */
    ByteString key();

    /** Returns the value, which may be empty. */
    ByteString value();

    /** Returns the opaque name of this write, for {@code ifVersion}. */
    String version();

    /** Returns the index of the partition. */
    int partition();

    /** Returns the write's position in its partition, as a fencing token. */
    Token token();

    /** Returns the TTL that the write has named, and not the time that is left. */
    Optional<Duration> ttl();
  }

  /**
   * Mirrors keys through any outage. The first step has the whole state. A later one may combine
   * several writes, but never shows a part of a Txn or of a reload. One thread at a time may take
   * steps. The client's {@code tableBytesMax} limits the map.
   */
  interface Watch extends AutoCloseable {
    /**
     * Waits for the next step.
     *
     * @throws QuorumException if the watch has failed or is closed
     */
    Changes take() throws InterruptedException;

    /** Acts like {@link #take}. The result is empty if the time passes. */
    Optional<Changes> poll(Duration timeout) throws InterruptedException;

    /** Stops watching, and wakes a thread that waits for a step. */
    @Override
    void close();
  }

  /** One step of a watch. */
  interface Changes {
    /**
     * Returns the whole map, ordered by the keys' bytes. It is a view that the next step changes.
     * The renewal of a TTL is no change, so the version of such a key may be old.
     */
    SortedMap<ByteString, Entry> rows();

    /** Returns the keys that have changed, in order. Those that the map lacks were deleted. */
    List<ByteString> keys();
  }

  /** One hold of a lock. It ends once, and its function must then return. */
  interface Lock {
    /** Returns the fencing token, which rises with each holder of the key. */
    Token token();

    /** Returns the key's value: 128 random bits, and then the holder. */
    String value();

    /**
     * Returns whether the lease holds. This reads the clock, so it is right even just after a
     * garbage collection. Check it before each external effect, and also pass the {@link #token}.
     */
    boolean held();

    /**
     * Writes keys of the lock's partition, on the further condition that the key still has this
     * {@link #value}.
     *
     * @throws ConflictException if any condition is false; {@link #held} tells whether the lock's
     *     is, so retry only while it returns true
     */
    List<Entry> txn(Txn txn);

    /** Waits until the lock is lost or released. */
    void awaitEnd() throws InterruptedException;

    /** Waits until the lock is lost or released. Returns false if the time passes first. */
    boolean awaitEnd(Duration timeout) throws InterruptedException;
  }

  /** The work of a holder. */
  @FunctionalInterface
  interface LockFunction<E extends Exception> {
    /** Must return soon after the lock is lost. The library never interrupts it. */
    void run(Lock lock) throws E;
  }
}
