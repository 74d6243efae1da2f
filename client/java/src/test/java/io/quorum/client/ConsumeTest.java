package io.quorum.client;

import static java.util.Objects.requireNonNull;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.quorum.v1.AdminServiceGrpc;
import io.quorum.v1.AlterTopicRequest;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;

/** Consumer groups on a real node. tests/faults has the cases with faults and restores. */
@EnabledIfEnvironmentVariable(named = "QUORUMD", matches = ".+")
class ConsumeTest extends DevNodeFixture {
  private static final Map<String, String> COMPACT = Map.of("cleanup.policy", "compact");

  @Test
  void batchesDoubleAndNextRunResumes() throws Exception {
    create(1, 3);
    append(0, 0, 20, 0);
    var sizes = new CopyOnWriteArrayList<Integer>();
    var options = ConsumeOptions.builder().untilEnd(true).batchRecords(6).build();
    client.consume(topic, group(), options, batch -> sizes.add(batch.entries().size())).await();
    assertEquals(List.of(1, 2, 4, 6, 6, 1), sizes);
    assertEquals(List.of(), readToEnd(Start.earliest()));
    append(0, 20, 22, 0);
    assertEquals(List.of(20, 21), readToEnd(Start.latest()));
  }

  @Test
  void idleMemberStoresItsFirstPosition() throws Exception {
    create(1, 1);
    append(0, 0, 3, 0);
    assertEquals(List.of(), readToEnd(Start.latest()));
    append(0, 3, 5, 0);
    assertEquals(List.of(3, 4), readToEnd(Start.latest()));
  }

  @Test
  void firstPositionHasEpochOfFirstRecord() throws Exception {
    create(1, 1);
    Committed first = append(0, 0, 1, 0);
    var stored = new CopyOnWriteArrayList<String>();
    BatchHandler handler = batch -> stored.add(stored());
    client.consume(topic, group(), untilEnd(Start.earliest()), handler).await();
    String wanted = ".*\"offset\":\"" + first.offset() + "\",\"lastEpoch\":\"[1-9].*";
    assertTrue(stored.get(0).matches(wanted), stored.toString());
  }

  @Test
  void stuckPartitionHoldsUpNoOtherAndLosesNothing() throws Exception {
    create(2, 2);
    append(0, 0, 2000, 10_000);
    append(1, 0, 2000, 10_000);
    var otherEnded = new CountDownLatch(1);
    List<List<Integer>> seen = List.of(new ArrayList<>(), new ArrayList<>());
    BatchHandler handler =
        batch -> {
          if (batch.partition() == 0) {
            otherEnded.await();
          }
          assertTrue(batch.entries().size() * 10_000 <= 1 << 20);
          seen.get(batch.partition()).addAll(numbers(batch));
          if (batch.partition() == 1 && seen.get(1).size() == 2000) {
            otherEnded.countDown();
          }
        };
    client.consume(topic, group(), untilEnd(Start.earliest()), handler).await();
    List<Integer> all = IntStream.range(0, 2000).boxed().toList();
    assertEquals(List.of(all, all), seen);
  }

  @Test
  void badRecordFailsAloneUntilItsCommandSkipsIt() throws Exception {
    create(1, 1);
    Committed bad = append(0, 0, 5, 0);
    append(0, 5, 8, 0);
    var errors = new LinkedBlockingQueue<ShardFailedException>();
    var handled = new LinkedBlockingQueue<Integer>();
    var poison = new IOException("poison");
    BatchHandler handler =
        batch -> {
          if (numbers(batch).contains(4)) {
            throw poison;
          }
          handled.addAll(numbers(batch));
        };
    var options = ConsumeOptions.builder().onError(errors::add).build();
    try (var log = new CapturedLog("poison");
        var member = client.consume(topic, group(), options, handler)) {
      ShardFailedException error;
      do {
        error = errors.take();
        assertSame(poison, error.getCause());
        assertTrue(log.take().endsWith(requireNonNull(error.getMessage())));
      } while (error.toString().contains("on offsets"));
      assertEquals(List.of(0, 1, 2, 3), List.copyOf(handled));
      skip(error, bad);
      for (int number : List.of(0, 1, 2, 3, 5, 6, 7)) {
        assertEquals(number, handled.take());
      }
    }
  }

  @Test
  void closeLetsHandlerFinishAndStoresItsPosition() throws Exception {
    create(1, 1);
    append(0, 0, 2, 0);
    var running = new CountDownLatch(1);
    var held = new LinkedBlockingQueue<Boolean>();
    try (var log = new CapturedLog("still runs");
        var member =
            client.consume(
                topic,
                group(),
                batch -> {
                  running.countDown();
                  held.add(!batch.awaitLoss(Duration.ofMillis(500)) && batch.held());
                })) {
      running.await();
      member.close();
      member.await();
      assertEquals(List.of(), log.rest());
    }
    assertFalse(held.contains(false));
    assertEquals(2, held.size() + readToEnd(Start.earliest()).size());
  }

  @Test
  void positionThatIsGoneOrUnreadableIsNeverOverwritten() throws Exception {
    create(1, 1);
    Committed last = append(0, 0, 5, 0);
    trim(last.offset());
    for (var pair :
        Map.of(
                "{\"offset\":" + (last.offset() - 1) + "}",
                "were removed",
                "{\"offset\":1000}",
                "the log ends at offset",
                "{\"offset\":0,\"topicId\":\"1\"}",
                "TOPIC_REPLACED",
                "seven",
                "is no position")
            .entrySet()) {
      client.producer(group()).put(topic, pair.getKey());
      var failed = assertThrows(ShardFailedException.class, () -> readToEnd(Start.earliest()));
      assertTrue(failed.toString().contains(pair.getValue()), failed.toString());
      assertEquals(pair.getKey(), stored());
      assertSuggestsRepair(failed);
    }
  }

  @Test
  void addedPartitionIsReadWholeUntilInputOutgrowsGroup() throws Exception {
    create(1, 2);
    var handled = new LinkedBlockingQueue<Integer>();
    var options = ConsumeOptions.builder().start(Start.latest()).build();
    Member member =
        client.consume(topic, group(), options, batch -> handled.addAll(numbers(batch)));
    grow(2);
    append(1, 7, 8, 0);
    assertEquals(7, handled.take());
    grow(3);
    String message = assertThrows(RefusedException.class, member::await).toString();
    assertTrue(
        message.endsWith("run: quorumctl topic alter --partitions=3 --force -- " + group()),
        message);
  }

  @Test
  void topicsThatDoNotFitAreRefusedBeforeJoining() {
    client.createTopic(topic, 2, Map.of());
    client.createTopic(topic + "plain", 2, Map.of());
    client.createTopic(topic + "small", 1, COMPACT);
    client.createTopic(
        topic + "hashed", 2, Map.of("cleanup.policy", "compact", "key.partitioner", "murmur2"));
    assertRefused(topic, group(), "--config=segment.bytes=1MiB -- " + group());
    assertRefused(topic, topic, "the topic itself");
    assertRefused(topic, topic + "plain", "needs cleanup.policy=compact");
    assertRefused(topic, topic + "small", "--partitions=2");
    assertRefused(topic, topic + "hashed", "key.partitioner");
    assertRefused(topic + "small", topic + "hashed", "; set history.ms with");
    assertThrows(IllegalArgumentException.class, () -> ConsumeOptions.builder().batchRecords(0));
    assertThrows(
        IllegalArgumentException.class, () -> ConsumeOptions.builder().start(Start.from(5)));
  }

  @Test
  void failedPartitionLetsOthersReachTheirEnds() throws Exception {
    create(2, 2);
    append(0, 0, 1, 0);
    append(1, 0, 50, 0);
    var seen = new CopyOnWriteArrayList<Integer>();
    var options = ConsumeOptions.builder().untilEnd(true).batchRecords(1).build();
    BatchHandler handler =
        batch -> {
          if (batch.partition() == 0) {
            throw new IOException("poison");
          }
          seen.addAll(numbers(batch));
        };
    Member member = client.consume(topic, group(), options, handler);
    assertEquals(0, assertThrows(ShardFailedException.class, member::await).partition());
    assertEquals(IntStream.range(0, 50).boxed().toList(), seen);
  }

  @Test
  void closeOutlastsTimeoutOfClientForRunningBatch() throws Exception {
    create(1, 1);
    append(0, 0, 1, 0);
    var running = new CountDownLatch(1);
    var lost = new CompletableFuture<Boolean>();
    BatchHandler handler =
        batch -> {
          running.countDown();
          lost.complete(batch.awaitLoss(Duration.ofMillis(300)));
        };
    try (var hasty = QuorumClient.builder(address).timeout(WAIT).connect()) {
      Member member = hasty.consume(topic, group(), handler);
      running.await();
      // A short timeout from the start would fail the first calls on a busy machine.
      var timeout = hasty.getClass().getDeclaredField("timeoutMs");
      timeout.setAccessible(true);
      timeout.setLong(hasty, 1);
      member.close();
    }
    assertFalse(lost.get());
    assertEquals(List.of(), readToEnd(Start.earliest()));
  }

  @Test
  void failureDuringCloseSuggestsNoSkip() throws Exception {
    create(1, 1);
    append(0, 0, 1, 0);
    var member = new CompletableFuture<Member>();
    BatchHandler handler =
        batch -> {
          member.get().close();
          // The answer to any call comes after the loop has begun to close the member.
          var _ = client.owners(group(), topic);
          throw new IOException("the pool is closed");
        };
    member.complete(client.consume(topic, group(), untilEnd(Start.earliest()), handler));
    String message = assertThrows(ShardFailedException.class, member.get()::await).toString();
    assertTrue(message.endsWith("the pool is closed"), message);
  }

  @Test
  void groupGetsEachChangeOfKeysWithHistory() throws Exception {
    client.createTopic(topic, 1, Map.of("cleanup.policy", "compact", "history.ms", "86400000"));
    create(1, 1);
    KV kv = client.kv(topic);
    kv.put("1", "a");
    kv.put("1", "b");
    kv.delete("1");
    var values = new CopyOnWriteArrayList<String>();
    BatchHandler handler =
        batch ->
            batch.entries().stream()
                .map(TailEvent.Entry::value)
                .forEach(value -> values.add(value == null ? "-" : value.toStringUtf8()));
    client.consume(topic, group(), untilEnd(Start.earliest()), handler).await();
    assertEquals(List.of("a", "b", "-"), values);
  }

  @Test
  void newGroupSkipsSnapshotOnlyIfItsStartIsLater() throws Exception {
    client.createTopic(topic, 1, Map.of("cleanup.policy", "compact", "segment.bytes", "4096"));
    create(1, 1);
    append(0, 1, 2, 0);
    fillUntilCompacted("2");
    var history = AlterTopicRequest.newBuilder().setName(topic).putConfig("history.ms", "86400000");
    AdminServiceGrpc.newBlockingStub(client.channel()).alterTopic(history.build());
    append(0, 3, 4, 0);

    var failed = assertThrows(ShardFailedException.class, () -> readToEnd(Start.earliest()));
    assertEquals("OFFSET_OUT_OF_RANGE", failed.reason());
    assertTrue(failed.toString().contains("has no position, and a snapshot"), failed.toString());
    assertSuggestsRepair(failed);
    assertEquals(Optional.empty(), client.get(group(), topic).value());

    List<Integer> later = readToEnd(Start.from(Instant.EPOCH));
    assertTrue(later.contains(3) && !later.contains(1), later.toString());
    append(0, 4, 5, 0);
    assertEquals(List.of(4), readToEnd(Start.earliest()));
  }

  @Test
  void intervalDelaysStoresButFailureAndEndRepeatNothing() throws Exception {
    create(1, 1);
    Committed bad = append(0, 0, 4, 0);
    append(0, 4, 6, 0);
    var options =
        ConsumeOptions.builder()
            .untilEnd(true)
            .batchRecords(1)
            .storeInterval(Duration.ofSeconds(Long.MAX_VALUE))
            .build();
    var positions = new CopyOnWriteArrayList<String>();
    BatchHandler handler =
        batch -> {
          positions.add(stored());
          if (numbers(batch).contains(3)) {
            throw new IOException("poison");
          }
        };
    Member member = client.consume(topic, group(), options, handler);
    var failed = assertThrows(ShardFailedException.class, member::await);
    assertEquals(Collections.nCopies(4, positions.get(0)), positions);
    skip(failed, bad);
    var seen = new CopyOnWriteArrayList<Integer>();
    client.consume(topic, group(), options, batch -> seen.addAll(numbers(batch))).await();
    assertEquals(List.of(4, 5), seen);
    assertEquals(List.of(), readToEnd(Start.earliest()));
    var negative = Duration.ofMillis(-1);
    assertThrows(
        IllegalArgumentException.class, () -> ConsumeOptions.builder().storeInterval(negative));
  }

  @Test
  void closeStoresNotedPosition() throws Exception {
    create(1, 1);
    append(0, 0, 1, 0);
    var handled = new CountDownLatch(1);
    var options = ConsumeOptions.builder().storeInterval(Duration.ofDays(1)).build();
    try (var member = client.consume(topic, group(), options, batch -> handled.countDown())) {
      handled.await();
    }
    assertEquals(List.of(), readToEnd(Start.earliest()));
  }

  @Test
  void idlePartitionStoresNotedPositionWhenDue() throws Exception {
    create(1, 1);
    String wanted = "\"offset\":\"" + append(0, 0, 1, 0).end().offset() + "\"";
    var options = ConsumeOptions.builder().storeInterval(Duration.ofMillis(100)).build();
    try (Table table = client.table(group(), 0);
        var member = client.consume(topic, group(), options, batch -> {})) {
      Position seen = table.position();
      while (!table.get(topic).orElse(ByteString.EMPTY).toStringUtf8().contains(wanted)) {
        assertTrue(table.awaitChange(seen));
        seen = table.position();
      }
    }
  }

  private String stored() {
    return client.get(group(), topic).value().orElseThrow().toStringUtf8();
  }

  /** Does what the suggested command would do. java_client_test.py runs such commands in bash. */
  private void skip(ShardFailedException error, Committed bad) {
    String advice =
        "; to skip the record, run: quorumctl seek --group=%s --skip=%d --topic-id=%s -- %s:0"
            .formatted(group(), bad.offset(), Long.toUnsignedString(bad.end().topicId()), topic);
    assertTrue(error.toString().endsWith(advice), error.toString());
    assertTrue(stored().contains("\"offset\":\"" + bad.offset() + "\""), stored());
    client.kv(group()).put(topic, "{\"offset\":" + bad.end().offset() + "}");
  }

  private void assertSuggestsRepair(ShardFailedException error) {
    String advice = "; run: quorumctl seek --group=%s --repair -- %s:0".formatted(group(), topic);
    assertTrue(error.toString().endsWith(advice), error.toString());
  }

  private void assertRefused(String input, String group, String text) {
    var refused =
        assertThrows(RefusedException.class, () -> client.consume(input, group, batch -> {}));
    assertTrue(refused.toString().contains(text), refused.toString());
  }

  private String group() {
    return topic + "-group";
  }

  private void create(int partitions, int groupPartitions) {
    client.createTopic(topic, partitions, Map.of("cleanup.policy", "delete"));
    client.createTopic(
        group(), groupPartitions, Map.of("cleanup.policy", "compact", "lead.timeout.ms", "120000"));
  }

  private void grow(int partitions) {
    var request = AlterTopicRequest.newBuilder().setName(topic).setPartitions(partitions);
    AdminServiceGrpc.newBlockingStub(client.channel()).alterTopic(request.build());
  }

  /** Appends records with these numbers as keys, and returns the commit of the last. */
  private Committed append(int partition, int from, int to, int valueBytes) {
    ByteString value = ByteString.copyFrom(new byte[valueBytes]);
    try (Producer producer = client.producer(topic)) {
      Writer writer = producer.partition(partition);
      return IntStream.range(from, to)
          .mapToObj(i -> writer.send(List.of(NewRecord.of(ByteString.copyFromUtf8("" + i), value))))
          .toList()
          .get(to - from - 1)
          .join();
    }
  }

  private List<Integer> readToEnd(Start start) throws InterruptedException {
    var seen = new CopyOnWriteArrayList<Integer>();
    client.consume(topic, group(), untilEnd(start), batch -> seen.addAll(numbers(batch))).await();
    return seen;
  }

  private static ConsumeOptions untilEnd(Start start) {
    return ConsumeOptions.builder().untilEnd(true).start(start).build();
  }

  private static List<Integer> numbers(Batch batch) {
    return batch.entries().stream()
        .map(entry -> Integer.parseInt(requireNonNull(entry.key()).toStringUtf8()))
        .toList();
  }
}
