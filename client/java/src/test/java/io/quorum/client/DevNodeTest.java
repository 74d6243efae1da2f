package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.quorum.v1.AdminServiceGrpc;
import io.quorum.v1.DeleteTopicRequest;
import io.quorum.v1.DescribeTopicRequest;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.PutRequest;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.function.Executable;

/** The API with a real node. tests/faults has the cases with faults. */
@EnabledIfEnvironmentVariable(named = "QUORUMD", matches = ".+")
class DevNodeTest extends DevNodeFixture {
  @Test
  void concurrentCallsKeepTheirOwnOutcomes() throws Exception {
    client.createTopic(topic, 4, Map.of("cleanup.policy", "compact", "key.partitioner", "murmur2"));
    KV kv = client.kv(topic);
    var absent = WriteOptions.builder().ifAbsent().build();
    var names = new ArrayList<String>();
    var claims = new ArrayList<Future<Boolean>>();
    for (int caller = 0; caller < 200; caller++) {
      String key = "k" + caller / 2;
      claims.add(
          ScriptedKeys.start(() -> {
            assertThrows(RefusedException.class, () -> kv.partition(9).get(key));
            try {
              return kv.put(key, key, absent).version().equals(kv.get(key).get().version());
            } catch (ConflictException lost) {
              return false;
            }
          }));
    }
    for (int key = 0; key < 100; key++) {
      assertTrue(claims.get(2 * key).get() ^ claims.get(2 * key + 1).get());
    }
    for (int key = 0; key < 1000; key++) {
      names.add("k" + key);
    }
    var values = kv.getMany(names).stream().map(one -> one.map(KV.Entry::value));
    assertEquals(
        names.stream().map(key -> Optional.of(key).filter(low -> low.length() < 4)).toList(),
        values.map(one -> one.map(ByteString::toStringUtf8)).toList());
  }

  private static final Map<String, String> LEASES =
      Map.of("cleanup.policy", "compact", "key.partitioner", "murmur2", "key.leases", "true");

  @Test
  void sendsArriveInOrderAndTailResumes() throws Exception {
    client.createTopic(topic, 1, Map.of());
    client.createTopic(topic, 2, Map.of());
    Producer producer = client.producer(topic);
    assertEquals(1, producer.partitions());
    // Several times the read-ahead of a tail.
    ByteString value = ByteString.copyFrom(new byte[10_000]);
    for (int i = 0; i < 3000; i++) {
      var _ =
          producer.partition(0).send(List.of(NewRecord.of(ByteString.copyFromUtf8("" + i), value)));
    }
    producer.flush();
    Tail tail = client.tail(topic, 0, Start.earliest());
    // The table reads the same records meanwhile, while nobody polls the tail.
    assertEquals(3000, client.table(topic, 0).size());
    List<TailEvent.Entry> entries = read(tail, 1);
    assertTrue(entries.size() < 1000, "the tail has read ahead without a limit");
    entries.addAll(read(tail, 1000));
    entries.addAll(
        read(
            client.tail(topic, 0, Start.from(tail.position().orElseThrow())),
            3000 - entries.size()));
    assertEquals(
        IntStream.range(0, 3000).mapToObj(i -> ByteString.copyFromUtf8("" + i)).toList(),
        entries.stream().map(TailEvent.Entry::key).toList());
  }

  @Test
  void recordsKeepTheirFields() throws Exception {
    client.createTopic(topic, 1, Map.of());
    Writer writer = client.producer(topic).partition(0);
    Committed old = writer.put("old", "");
    Tail latest = client.tail(topic, 0, Start.latest());
    var headers = List.of(new Header("a", null), new Header("a", ByteString.EMPTY));
    var record = List.of(new NewRecord(null, null, headers, Instant.ofEpochMilli(5)));
    assertEquals(
        "OFFSET_MISMATCH",
        assertThrows(RefusedException.class, () -> writer.appendIf(old.offset(), record)).reason());
    long offset = writer.appendIf(old.end().offset(), record).offset();
    TailEvent.Entry entry = read(latest, 1).get(0);
    assertEquals(offset, entry.offset());
    assertEquals(
        record.get(0),
        new NewRecord(entry.key(), entry.value(), entry.headers(), entry.timestamp()));
    assertEquals(
        old.offset(), read(client.tail(topic, 0, Start.from(Instant.EPOCH)), 1).get(0).offset());
    for (int size : List.of(12 << 20, 17 << 20)) {
      ByteString large = ByteString.copyFrom(new byte[size]);
      assertEquals(
          "RECORD_TOO_LARGE",
          assertThrows(RefusedException.class, () -> writer.put("k", large)).reason());
    }
  }

  @Test
  void failedPartitionLeavesOthersRunning() throws Exception {
    client.createTopic(topic, 2, Map.of());
    Producer producer = client.producer(topic);
    TailMany tails = client.tailMany();
    List.of(0, 1, 2).forEach(partition -> tails.add(topic, partition, Start.earliest()));
    assertEquals(
        "2",
        assertThrows(RefusedException.class, () -> tails.poll(WAIT)).metadata().get("partition"));
    tails.remove(topic, 0);
    producer.partition(0).put("k", "");
    Committed kept = producer.partition(1).put("k", "");
    assertEquals(List.of(1), tails.poll(WAIT).stream().map(TailEvent::partition).toList());
    assertEquals(Optional.of(kept.end()), tails.position(topic, 1));

    Tail missing = client.tail(topic, 2, Start.earliest());
    for (int i = 0; i < 2; i++) {
      assertEquals(
          "UNKNOWN_TOPIC_OR_PARTITION",
          assertThrows(RefusedException.class, () -> missing.poll(WAIT)).reason());
    }
  }

  @Test
  void overtakenTailFailsUnlessItTakesResets() throws Exception {
    client.createTopic(topic, 1, Map.of("cleanup.policy", "delete"));
    Producer producer = client.producer(topic);
    Position behind = producer.put("read", "").end();
    producer.put("lost", "");
    long kept = producer.put("kept", "").offset();
    trim(kept);

    Tail strict = client.tail(topic, 0, Start.from(behind));
    var gone = assertThrows(RefusedException.class, () -> strict.poll(WAIT));
    assertEquals("OFFSET_OUT_OF_RANGE", gone.reason());
    assertEquals(Optional.of(behind), strict.position());

    var resets = TailOptions.builder().resets(true).build();
    for (Tail tail :
        List.of(
            client.tail(topic, 0, Start.from(behind), resets),
            client.tail(topic, 0, Start.earliest()))) {
      List<TailEvent> events = tail.poll(WAIT);
      while (!(events.getLast() instanceof TailEvent.Entry)) {
        events = Stream.concat(events.stream(), tail.poll(WAIT).stream()).toList();
      }
      assertEquals(kept, ((TailEvent.Entry) events.getLast()).offset());
    }
  }

  @Test
  void failedTableAndWatchServeNoRows() throws Exception {
    client.createTopic(topic, 1, Map.of("cleanup.policy", "compact"));
    client.kv(topic).put("k", "v");
    Table table = client.table(topic, 0);
    KV.Watch watch = client.kv(topic).watch("");
    assertEquals(1, watch.take().rows().size());
    var _ =
        AdminServiceGrpc.newBlockingStub(client.channel())
            .deleteTopic(DeleteTopicRequest.newBuilder().setName(topic).build());
    assertThrows(
        RefusedException.class,
        () -> {
          while (table.awaitChange(table.position())) {}
        });
    List<Executable> reads = List.of(() -> table.get("k"), table::size, table::state, watch::take);
    reads.forEach(read -> assertThrows(RefusedException.class, read));
  }

  @Test
  void missingVersionOrValueRequiresAbsentKey() {
    client.createTopic(topic, 1, Map.of("cleanup.policy", "compact"));
    KV kv = client.kv(topic);
    for (var absent :
        List.of(
            WriteOptions.builder().ifVersion(null),
            WriteOptions.builder().ifVersion(""),
            WriteOptions.builder().ifValue((String) null),
            WriteOptions.builder().ifValue((ByteString) null))) {
      KV.Entry rival = kv.put("k", "rival", absent.build());
      assertThrows(ConflictException.class, () -> kv.put("k", "late", absent.build()));
      assertThrows(ConflictException.class, () -> kv.delete("k", absent.build()));
      assertEquals(Optional.of(rival), kv.get("k"));
      kv.delete("k");
    }
    Txn create = Txn.builder().ifVersion("a", null).ifValue("b", null).put("a", "").build();
    assertEquals(1, kv.txn(create).size());
    assertThrows(ConflictException.class, () -> kv.txn(create));
  }

  @Test
  void tableLoadsSnapshotAndFollows() throws Exception {
    client.createTopic(topic, 1, Map.of("cleanup.policy", "compact", "segment.bytes", "4096"));
    Producer producer = client.producer(topic);
    producer.put("gone", "");
    producer.put("kept", "1");
    producer.delete("gone");
    fillUntilCompacted("filler");
    Table table = client.table(topic, 0);
    assertEquals(
        Set.of(ByteString.copyFromUtf8("kept"), ByteString.copyFromUtf8("filler")),
        table.state().rows().keySet());
    Position seen = table.position();
    table.waitFor(producer.put("kept", "2"));
    assertTrue(table.awaitChange(seen));
    table.close();
    assertFalse(table.awaitChange(table.position()));
    assertEquals(Optional.of(ByteString.copyFromUtf8("2")), table.get("kept"));

    try (var small = QuorumClient.builder(address).tableBytesMax(1000).connect()) {
      assertTrue(
          assertThrows(RefusedException.class, () -> small.table(topic, 0))
              .toString()
              .contains("tableBytesMax"));
    }
  }

  @Test
  void shardSyncsRestartsAndClosesItsOwnMember() throws Exception {
    client.createTopic(topic, 1, Map.of());
    var errors = new LinkedBlockingQueue<ShardFailedException>();
    var tokens = new CopyOnWriteArrayList<Token>();
    var self = new CompletableFuture<Member>();
    var options =
        LeadOptions.builder().address("here").restartOnError(true).onError(errors::add).build();
    self.complete(
        client.lead(
            topic,
            options,
            shard -> {
              // The log ends with the grant, which is a control record.
              shard.table().sync();
              tokens.add(shard.token());
              if (shard.table().get("k").isEmpty()) {
                shard.send(List.of(NewRecord.of("k", "v"))).get();
                throw new StackOverflowError();
              }
              Owners.Owner owner =
                  client.owners(topic, LeadOptions.DEFAULT_GROUP).of(0).orElseThrow();
              assertEquals(
                  List.of("here", Map.of(0, shard.token())),
                  List.of(owner.address(), owner.tokens()));
              self.get().close();
              shard.awaitEnd();
            }));
    self.get().await();
    assertInstanceOf(StackOverflowError.class, errors.take().getCause());
    assertTrue(
        tokens.size() == 2 && tokens.get(0).compareTo(tokens.get(1)) < 0 && errors.isEmpty());
  }

  @Test
  void handoverWaitsForSends() throws Exception {
    client.createTopic(topic, 1, Map.of("lead.timeout.ms", "60000"));
    var started = new CountDownLatch(1);
    Member member =
        client.lead(
            topic,
            shard -> {
              started.countDown();
              shard.awaitEnd();
              for (int i = 0; i < 1000; i++) {
                var _ = shard.send(List.of(NewRecord.of("k" + i, "")));
              }
            });
    started.await();
    member.close();
    assertEquals(1000, client.table(topic, 0).size());
  }

  @Test
  void closeOutlastsHungFunction() throws Exception {
    client.createTopic(topic, 1, Map.of("lead.timeout.ms", "3000"));
    var started = new CountDownLatch(1);
    var closed = new CountDownLatch(1);
    Member member =
        client.lead(
            topic,
            shard -> {
              started.countDown();
              closed.await();
            });
    started.await();
    member.close();
    closed.countDown();
    member.await();
  }

  @Test
  void threadFactoryThatFailsEndsMember() {
    client.createTopic(topic, 1, Map.of());
    Member member =
        client.lead(
            topic, LeadOptions.builder().threadFactory(task -> null).build(), Shard::awaitEnd);
    assertTrue(
        assertThrows(ShardFailedException.class, member::await)
            .toString()
            .contains("threadFactory"));
  }

  @Test
  void theKeyStubWritesWhereTheLibraryReads() {
    client.createTopic(topic, 3, Map.of("cleanup.policy", "compact", "key.partitioner", "murmur2"));
    var put = PutRequest.newBuilder().setTopic(topic).setKey("k").setValue("v").setIfAbsent(true);
    String version = client.keys().put(put.build()).getEntry().getVersion();
    var get = GetKeyRequest.newBuilder().setTopic(topic).setKey("k").build();
    assertEquals(version, client.keys().get(get).getEntry().getVersion());
    assertEquals("v", client.get(topic, "k").value().orElseThrow().toStringUtf8());
    var error = assertThrows(StatusRuntimeException.class, () -> client.keys().put(put.build()));
    assertEquals(Status.Code.ABORTED, error.getStatus().getCode());
  }

  @Test
  void kvKeepsBytesAndChecksConditions() throws Exception {
    client.createTopic(topic, 3, LEASES);
    KV kv = client.kv(topic);
    KV.Watch watch = kv.watch("");
    assertEquals(Map.of(), watch.take().rows());
    ByteString key = ByteString.fromHex("ff");
    for (String hex : List.of("", "0864", "08c801")) {
      KV.Entry entry = kv.put(key, ByteString.fromHex(hex));
      assertEquals(Optional.of(entry), kv.get(key));
      assertEquals(List.of(entry), kv.list(key));
      assertEquals(Map.of(key, entry), watch.take().rows());
    }
    var unchanged = WriteOptions.builder().ifVersion(kv.put("k", "1").version()).build();
    kv.put("k", "2", unchanged);
    assertThrows(ConflictException.class, () -> kv.delete("k", unchanged));
    kv.delete("k", WriteOptions.builder().ifValue("2").build());
    assertEquals(Optional.empty(), kv.get("k"));
    assertEquals(
        Optional.of(WAIT), kv.put("k", "", WriteOptions.builder().ttl(WAIT).build()).ttl());
    assertThrows(RefusedException.class, () -> kv.put("k", "x".repeat(3 << 20)));

    var _ =
        AdminServiceGrpc.newBlockingStub(client.channel())
            .deleteTopic(DeleteTopicRequest.newBuilder().setName(topic).build());
    client.createTopic(topic, 2, Map.of("cleanup.policy", "compact"));
    assertEquals(1, kv.partition(1).put("k", "").partition());
    var noLeases =
        assertThrows(RefusedException.class, () -> kv.partition(1).lock("l", lock -> {}));
    assertTrue(noLeases.toString().contains("key.leases"));
  }

  @Test
  void lockExcludesFencesAndIsReleasedAfterException() {
    client.createTopic(topic, 1, LEASES);
    KV kv = client.kv(topic);
    var options = LockOptions.builder().ttl(Duration.ofHours(1)).noWait().build();
    var brief = LockOptions.builder().maxWait(Duration.ofMillis(200)).build();
    Txn write = Txn.builder().put("a", "1").build();
    KV.LockFunction<IOException> failing =
        lock -> {
          assertThrows(ConflictException.class, () -> kv.lock("l", options, inner -> {}));
          assertThrows(ConflictException.class, () -> kv.lock("l", brief, inner -> {}));
          assertEquals(kv.get("l").orElseThrow().token(), lock.token());
          assertEquals(lock.txn(write), kv.list("a"));
          assertThrows(
              ConflictException.class,
              () -> lock.txn(Txn.builder().ifAbsent("a").delete("a").build()));
          Thread.currentThread().interrupt();
          throw new IOException();
        };
    assertThrows(IOException.class, () -> kv.lock("l", options, failing));
    assertTrue(Thread.interrupted());
    assertThrows(LockLostException.class, () -> kv.lock("l", options, lock -> kv.delete("l")));
    KV.LockFunction<RuntimeException> robbed =
        lock -> {
          kv.put("l", "another");
          assertThrows(ConflictException.class, () -> lock.txn(write));
          assertFalse(lock.held());
        };
    assertThrows(LockLostException.class, () -> kv.lock("l", options, robbed));
  }

  @Test
  void closeEndsAllWaitsCallsAndThreads() throws Exception {
    client.createTopic(topic, 1, Map.of());
    var admin = AdminServiceGrpc.newBlockingStub(client.channel());
    var describe = DescribeTopicRequest.newBuilder().setName(topic).build();
    assertEquals(1, admin.describeTopic(describe).getTopic().getPartitionCount());
    Member member = client.lead(topic, Shard::awaitEnd);
    OwnersWatch watch = client.watchOwners(topic, LeadOptions.DEFAULT_GROUP);
    Tail tail = client.tail(topic, 0, Start.earliest());
    Table table = client.table(topic, 0);
    Producer producer = client.producer(topic);
    client.close();
    member.await();
    assertEquals(0, table.size());
    List<Executable> calls =
        List.of(
            () -> tail.poll(WAIT),
            () -> {
              while (watch.poll(WAIT).isPresent()) {}
            },
            table::sync,
            () -> producer.put("k", ""),
            client::tailMany,
            () -> client.producer(topic));
    for (Executable call : calls) {
      assertEquals(Status.Code.CANCELLED, assertThrows(RefusedException.class, call).code());
    }
    assertEquals(
        Status.Code.CANCELLED,
        assertThrows(StatusRuntimeException.class, () -> admin.describeTopic(describe))
            .getStatus()
            .getCode());
    for (Thread thread : Thread.getAllStackTraces().keySet()) {
      if (thread.getName().startsWith("quorum-")) {
        thread.join();
      }
    }
  }

  private static List<TailEvent.Entry> read(Tail tail, int countMin) throws InterruptedException {
    var entries = new ArrayList<TailEvent.Entry>();
    while (entries.size() < countMin) {
      tail.poll(WAIT).forEach(event -> entries.add((TailEvent.Entry) event));
    }
    return entries;
  }
}
