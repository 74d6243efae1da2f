package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.grpc.MethodDescriptor;
import io.quorum.client.KV;
import io.quorum.client.LockOptions;
import io.quorum.client.Txn;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.GetKeyResponse;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.ListRequest;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.WatchRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.BiFunction;

/** The {@link KV}. Any thread may call this class. */
record TopicKeys(
    ClientCore client, String topic, OptionalInt onlyPartition, boolean staleOk, long timeoutMs)
    implements KV {
  @Override
  public KV withTimeout(Duration timeout) {
    long millis = Checks.positiveMillis("timeout", timeout);
    return new TopicKeys(client, topic, onlyPartition, staleOk, millis);
  }

  @Override
  public KV withStaleReads() {
    return new TopicKeys(client, topic, onlyPartition, true, timeoutMs);
  }

  @Override
  public KV partition(int index) {
    Checks.atLeast("partition", index, 0);
    return new TopicKeys(client, topic, OptionalInt.of(index), staleOk, timeoutMs);
  }

  @Override
  public Optional<Entry> get(ByteString key) {
    return KeyRow.in(newGet(requireNonNull(key, "key")).await(timeoutMs));
  }

  @Override
  public List<Optional<Entry>> getMany(List<ByteString> keys) {
    var copy = requireNonNull(keys, "keys").stream().map(key -> requireNonNull(key, "key"));
    return new ManyGets(this, copy.toList()).await();
  }

  UnaryCall<GetKeyRequest, GetKeyResponse> newGet(ByteString key) {
    var request = GetKeyRequest.newBuilder().setTopic(topic).setBinary(true).setStaleOk(staleOk);
    request.setBinaryKey(key);
    onlyPartition.ifPresent(request::setPartition);
    return newRead(
            KeyServiceGrpc.getGetMethod(),
            (id, time) -> request.setClusterId(id).setTimeout(time).build())
        // Any replica serves a stale read, so these stay spread.
        .toLeaderOf(staleOk ? null : new LeaderHints.Key(topic, onlyPartition, key))
        .gatheredAs(BatchMethod.GET);
  }

  @Override
  public List<Entry> list(ByteString prefix) {
    var request = ListRequest.newBuilder().setTopic(topic).setBinary(true).setStaleOk(staleOk);
    request.setBinaryPrefix(requireNonNull(prefix, "prefix"));
    onlyPartition.ifPresent(request::setPartition);
    var entries = new ArrayList<Entry>();
    do {
      var page =
          newRead(
                  KeyServiceGrpc.getListMethod(),
                  (id, time) -> request.setClusterId(id).setTimeout(time).build())
              .await(timeoutMs);
      page.getEntriesList().forEach(entry -> entries.add(KeyRow.of(entry)));
      request.setPageToken(page.getNextPageToken()).setTopicId(page.getTopicId());
    } while (!request.getPageToken().isEmpty());
    return Collections.unmodifiableList(entries);
  }

  @Override
  public List<Entry> txn(Txn txn) {
    TxnRequest request = address(txn).build();
    // A renewal must not wait in a batch, or be refused with one.
    return write(request, request.getPutsList().stream().noneMatch(put -> put.hasTtl()));
  }

  @Override
  public Watch watch(ByteString prefix) {
    var request = WatchRequest.newBuilder().setBinaryPrefix(requireNonNull(prefix, "prefix"));
    onlyPartition.ifPresent(request::setPartition);
    return client.open(new KeyWatch(client, request.setTopic(topic)), KeyWatch::open);
  }

  @Override
  public <E extends Exception> void lock(
      ByteString key, LockOptions options, LockFunction<E> function) throws E {
    requireNonNull(function, "function");
    new LockWaiter(this, Checks.notEmpty("key", key), requireNonNull(options, "options"))
        .run(function);
  }

  TxnRequest.Builder address(Txn txn) {
    var request =
        requireNonNull(txn, "txn").toRequest().toBuilder().setTopic(topic).setBinary(true);
    onlyPartition.ifPresent(request::setPartition);
    return request;
  }

  List<Entry> write(TxnRequest request, boolean gathers) {
    return KeyRow.ofPuts(request, client.keyWriter(topic).write(request, timeoutMs, gathers));
  }

  private <Q, R> UnaryCall<Q, R> newRead(
      MethodDescriptor<Q, R> method, BiFunction<String, com.google.protobuf.Duration, Q> request) {
    return new UnaryCall<>(client.cluster, method, Retry.firstAttemptMs(timeoutMs)) {
      @Override
      Q request(String clusterId, com.google.protobuf.Duration timeout) {
        return request.apply(clusterId, timeout);
      }
    };
  }
}
