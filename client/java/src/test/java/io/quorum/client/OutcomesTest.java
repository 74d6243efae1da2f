package io.quorum.client;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.supplyAsync;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import io.quorum.v1.GetRequest;
import io.quorum.v1.GetResponse;
import io.quorum.v1.TextRecord;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.logging.Logger;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The stamps and outcomes of calls, after answers that a real node gives only by chance. */
class OutcomesTest {
  private ScriptedNode node;
  private QuorumClient client;
  private Writer writer;

  @BeforeEach
  void connect() throws IOException {
    node = new ScriptedNode();
    client =
        QuorumClient.builder(node.address()).timeout(Duration.ofSeconds(Long.MAX_VALUE)).connect();
    writer = client.producer("t").partition(0);
  }

  @AfterEach
  void close() {
    // After a failed test, close would otherwise wait for answers that nobody gives.
    Thread.currentThread().interrupt();
    try {
      client.close();
    } catch (QuorumException expected) {
      // The tests have checked the futures.
    }
    var _ = Thread.interrupted();
    node.close();
  }

  @Test
  void batchInDoubtIsRepeatedUnchanged() throws Exception {
    var a = send(writer, "a");
    var first = node.expect("1/0/0 [a]");
    var b = send(writer, "b");
    first.lose();
    node.expect("1/0/0 [a]").refuse("NOT_LEADER");
    node.expect("1/0/0 [a]").commit(5);
    node.expect("1/0/1 [b]").commit(6);
    assertEquals(List.of(5L, 6L), List.of(a.get().offset(), b.get().offset()));
  }

  @Test
  void refusalAfterLostAttemptIsUnknownAndBeginsNextEpoch() throws Exception {
    var a = send(writer, "a");
    node.next().lose();
    node.next().refuse("ACCESS_DENIED");
    assertEquals("ACCESS_DENIED", failure(UnknownOutcomeException.class, a).reason());
    var b = send(writer, "b");
    node.expect("1/1/0 [b]").refuse("ACCESS_DENIED");
    failure(RefusedException.class, b);
    var c = send(writer, "c");
    node.expect("1/1/0 [c]").commit(0);
    c.get();
  }

  @Test
  void forgottenProducerTakesNewId() throws Exception {
    var a = send(writer, "a");
    node.expect("1/0/0 [a]").refuse("UNKNOWN_PRODUCER");
    node.expect("2/0/0 [a]").commit(0);
    a.get();
  }

  @Test
  void queuedAppendThatTimesOutIsRefused() throws Exception {
    var a = send(writer, "a");
    var first = node.next();
    assertThrows(
        RefusedException.class, () -> writer.withTimeout(Duration.ofMillis(50)).put("b", ""));
    first.commit(0);
    a.get();
    var c = send(writer, "c");
    node.expect("1/0/1 [c]").commit(1);
    c.get();
  }

  @Test
  void rejectedRecordFailsAlone() throws Exception {
    var futures = new ArrayList<>(List.of(send(writer, "first")));
    var first = node.next();
    Stream.of("a", "large", "b").forEach(key -> futures.add(send(writer, key)));
    first.commit(0);
    for (boolean done = false; !done; ) {
      var batch = node.next();
      if (batch.summary().contains("large")) {
        batch.refuse("RECORD_TOO_LARGE");
      } else {
        batch.commit(1);
        done = batch.summary().equals("1/0/2 [b]");
      }
    }
    assertEquals("RECORD_TOO_LARGE", failure(RefusedException.class, futures.remove(2)).reason());
    futures.forEach(CompletableFuture::join);
  }

  @Test
  void fullBufferBlocksAndFlushReportsFailedSend() throws Exception {
    Producer producer = client.producer("t");
    var large = List.of(NewRecord.ofValue(ByteString.copyFrom(new byte[12 << 20])));
    var blocker = send(producer.partition(0), "a");
    var first = node.next();
    var queued = List.of(producer.partition(0).send(large), producer.partition(0).send(large));
    var third = producer.partition(0).withTimeout(Duration.ofMillis(50)).send(large);
    assertTrue(failure(RefusedException.class, third).toString().contains("buffer"));
    first.lose();
    node.next().refuse("TOPIC_REPLACED");
    assertThrows(UnknownOutcomeException.class, producer::flush);
    assertTrue(blocker.isDone() && queued.stream().allMatch(Future::isDone));
    assertThrows(UnknownOutcomeException.class, producer::flush);
  }

  @Test
  void fullBufferTakesMemoryOfItsBudget() throws Exception {
    Map<String, Supplier<List<NewRecord>>> shapes =
        Map.of(
            "tiny", () -> List.of(NewRecord.of("k", "v")),
            "large", () -> List.of(NewRecord.of("k", "v".repeat(10_000))),
            "many", () -> Stream.generate(() -> NewRecord.of("k", "v")).limit(100).toList(),
            "headers", () -> List.of(recordWithHeaders(20)));
    for (var shape : shapes.entrySet()) {
      Producer producer = client.producer("t");
      Writer filling = producer.partition(0);
      var last = send(filling, "blocker");
      var blocker = node.next();
      long before = heapBytes();
      // An interrupt refuses the first send that would have to wait.
      Thread.currentThread().interrupt();
      while (!last.isDone()) {
        last = filling.send(shape.getValue().get());
      }
      assertTrue(Thread.interrupted());
      long used = heapBytes() - before;
      // The flush waits until the memory is free for the next shape.
      blocker.refuse("TOPIC_REPLACED");
      assertThrows(RefusedException.class, producer::flush);
      assertTrue(used > 16 << 20 && used < 36 << 20, shape.getKey() + " takes " + used);
    }
  }

  private static NewRecord recordWithHeaders(int count) {
    var headers = Stream.generate(() -> new Header("h", ByteString.copyFromUtf8("v")));
    return new NewRecord(null, null, headers.limit(count).toList(), null);
  }

  private static long heapBytes() {
    var memory = ManagementFactory.getMemoryMXBean();
    memory.gc();
    return memory.getHeapMemoryUsage().getUsed();
  }

  @Test
  void blockedCallbackDoesNotStopAppends() throws Exception {
    var inner = send(writer, "a").thenApply(outer -> writer.put("b", ""));
    node.next().commit(0);
    node.expect("1/0/1 [b]").commit(1);
    assertEquals(1, inner.get().offset());
  }

  @Test
  void closeRefusesSendsOfAllProducersBeforeItWaits() throws Exception {
    var writers = List.of(writer, client.producer("t").partition(1));
    var sent = writers.stream().map(one -> send(one, "a")).toList();
    var batches = List.of(node.next(), node.next());
    var closed = CompletableFuture.runAsync(client::close);
    for (Writer one : writers) {
      Writer hasty = one.withTimeout(Duration.ofMillis(10));
      // Until then, a put times out behind the open batch.
      while (assertThrows(RefusedException.class, () -> hasty.put("b", "")).code()
          != Status.Code.CANCELLED) {}
    }
    batches.get(0).commit(0);
    batches.get(1).refuse("ACCESS_DENIED");
    assertEquals("ACCESS_DENIED", failure(RefusedException.class, closed).reason());
    assertEquals(1, sent.stream().filter(CompletableFuture::isCompletedExceptionally).count());
  }

  @Test
  void closeInCallbackFlushesToo() throws Exception {
    var closed = send(writer, "a").thenRun(client::close);
    var first = node.expect("1/0/0 [a]");
    var stored = send(writer, "b");
    var refused = send(client.producer("t").partition(1), "c");
    var other = node.expect("2/0/0 [c]");
    first.commit(0);
    node.expect("1/0/1 [b]").commit(1);
    other.refuse("ACCESS_DENIED");
    assertEquals("ACCESS_DENIED", failure(RefusedException.class, closed).reason());
    assertEquals(1, stored.get().offset());
    failure(RefusedException.class, refused);
  }

  @Test
  void interruptOfSentPutLosesShard() throws Exception {
    var thread = new CompletableFuture<Thread>();
    Member member =
        client.lead(
            "t",
            LeadOptions.builder().noTable(true).build(),
            shard -> {
              thread.complete(Thread.currentThread());
              Thread.currentThread().interrupt();
              assertThrows(RefusedException.class, () -> shard.put("unsent", ""));
              assertTrue(Thread.interrupted() && shard.held());
              assertThrows(UnknownOutcomeException.class, () -> shard.put("sent", ""));
              assertTrue(Thread.interrupted() && shard.ended());
              assertThrows(FencedException.class, () -> shard.put("late", ""));
              throw new AssertionError("checked");
            });
    node.expect("9/0/0 [sent]");
    thread.get().interrupt();
    var failed = assertThrows(ShardFailedException.class, member::await);
    assertEquals("checked", requireNonNull(failed.getCause()).getMessage());
  }

  @Test
  void onlyFailedSendThatNobodyReceivesIsLogged() throws Exception {
    try (var log = new CapturedLog("nobody awaits")) {
      var handled = send(writer, "a").exceptionally(error -> null);
      node.next().refuse("ACCESS_DENIED");
      handled.get();
      List<Consumer<CompletableFuture<Committed>>> lateReaders =
          List.of(
              future -> assertThrows(CompletionException.class, future::join),
              future -> assertThrows(ExecutionException.class, future::get),
              future -> assertThrows(ExecutionException.class, () -> future.get(1, SECONDS)),
              future -> assertTrue(future.isCompletedExceptionally()),
              future -> assertTrue(future.handle((result, error) -> error != null).join()));
      // The library itself refuses this, so each future has failed before it is read.
      var huge = List.of(NewRecord.ofValue(ByteString.copyFrom(new byte[17 << 20])));
      lateReaders.forEach(reader -> reader.accept(writer.send(huge)));
      var second = send(writer, "b");
      assertThrows(TimeoutException.class, () -> second.get(0, SECONDS));
      node.next().refuse("RECORD_TOO_LARGE");
      assertTrue(log.take().endsWith("(1 in all); the first was to t:0: RECORD_TOO_LARGE: "));
    }
  }

  @Test
  void refusalThatEndsShardIsReportedAndMemberGoesOn() throws Exception {
    var errors = new LinkedBlockingQueue<ShardFailedException>();
    var options = LeadOptions.builder().noTable(true).onError(errors::add).build();
    try (var log = new CapturedLog("restarting")) {
      Member member = client.lead("t", options, shard -> shard.put("k", ""));
      node.expect("9/0/0 [k]").refuse("UNKNOWN_PRODUCER");
      assertEquals("UNKNOWN_PRODUCER", errors.take().reason());
      assertTrue(log.take().startsWith("restarting t:0 in 100 ms"));
      member.close();
      member.await();
    }
  }

  @Test
  void getReturnsStateOfKey() throws Exception {
    var plain = supplyAsync(() -> client.get("t", "k"));
    GetRequest asked = answerGet(TextRecord.newBuilder().setValue("").build());
    assertTrue(asked.hasPartition() && asked.getTopicId() == 7 && !asked.getStaleOk());
    assertEquals(Optional.of(ByteString.EMPTY), plain.get().value());
    assertEquals(new Position(5, 3, 7), plain.get().position());

    var bytes = ByteString.fromHex("ff");
    var options = GetOptions.builder().partition(2).staleOk(true).build();
    var placed = supplyAsync(() -> client.get("t", bytes, options));
    asked = answerGet(TextRecord.newBuilder().setBinaryValue(bytes).build());
    assertTrue(asked.getPartition() == 2 && !asked.hasTopicId() && asked.getStaleOk());
    assertEquals(Optional.of(bytes), placed.get().value());
    assertEquals(Optional.empty(), absentKey().value());
  }

  @Test
  void getStopsAtLastingError() throws Exception {
    var large = supplyAsync(() -> client.get("t", "k"));
    node.gets.take().answers().onError(Status.UNAVAILABLE.asException());
    var limit = StatusProto.toStatusException(ScriptedNode.status("SCAN_LIMIT_EXCEEDED"));
    node.gets.take().answers().onError(limit);
    assertEquals("SCAN_LIMIT_EXCEEDED", failure(RefusedException.class, large).reason());
  }

  @Test
  void onlyRefusalOfAllAttemptsIsConflict() throws Exception {
    Producer producer = client.producer("t");
    KeyState state = absentKey();
    int epoch = 0;
    for (String reason : List.of("OFFSET_MISMATCH", "FENCED_LEADER_EPOCH")) {
      String batch = "1/" + epoch++ + "/0 [k]";
      var refused = supplyAsync(() -> producer.compareAndSet(state, "v"));
      node.expect(batch).refuse("NOT_LEADER");
      node.expect(batch).refuse(reason);
      failure(ConflictException.class, refused);
      var inDoubt = supplyAsync(() -> producer.compareAndSet(state, "v"));
      node.expect(batch).lose();
      // A leader that has not committed its log yet fences an epoch without a proof.
      boolean fenced = reason.equals("FENCED_LEADER_EPOCH");
      node.expect(batch)
          .refuse(fenced ? ScriptedNode.status(reason, Map.of()) : ScriptedNode.status(reason));
      failure(UnknownOutcomeException.class, inDoubt);
    }
    var wholePartition = supplyAsync(() -> writer.appendIf(5, List.of(NewRecord.of("k", "v"))));
    node.next().lose();
    node.next().refuse("OFFSET_MISMATCH");
    assertEquals(
        RefusedException.class, failure(RefusedException.class, wholePartition).getClass());
  }

  @Test
  void provenFencingEndsDoubtAndKeepsSequence() throws Exception {
    Producer producer = client.producer("t");
    KeyState state = absentKey();
    var inDoubt = supplyAsync(() -> producer.compareAndSet(state, "v"));
    node.expect("1/0/0 [k]").lose();
    node.expect("1/0/0 [k]")
        .refuse(ScriptedNode.status("FENCED_LEADER_EPOCH", Map.of("log_end", "0")));
    assertEquals("FENCED_LEADER_EPOCH", failure(ConflictException.class, inDoubt).reason());
    var next = supplyAsync(() -> producer.compareAndSet(state, "w"));
    node.expect("1/0/0 [k]").commit(9);
    assertEquals(9, next.get().offset());

    var withoutEpoch = supplyAsync(() -> writer.appendIf(5, List.of(NewRecord.of("k", "v"))));
    node.next().lose();
    node.next().refuse("FENCED_LEADER_EPOCH");
    failure(UnknownOutcomeException.class, withoutEpoch);
  }

  @Test
  void alsoOutsidePartitionOfHashedKeyIsRefusedUnsent() throws Exception {
    Producer producer = client.producer("t");
    // The count of the get matters, and not that of the producer.
    node.partitions = 7;
    KeyState hashed = absentKey();
    var stray = NewRecord.of(key(hashed, false), "");
    var neighbour = NewRecord.of(key(hashed, true), "");
    var options = GetOptions.builder().partition(hashed.partition()).build();
    var named = supplyAsync(() -> client.get("t", hashed.key(), options));
    answerGet(null);
    assertEquals(Set.of(hashed), new HashSet<>(List.of(hashed, named.get())));
    var refused =
        assertThrows(RefusedException.class, () -> producer.compareAndSet(hashed, "v", stray));
    assertEquals("INVALID_REQUEST", refused.reason());
    assertThrows(RefusedException.class, () -> producer.compareAndDelete(hashed, stray));
    List<Callable<Committed>> updates =
        List.of(
            () -> producer.compareAndSet(hashed, "v", neighbour),
            () -> producer.compareAndSet(named.get(), "v", stray));
    int sequence = 0;
    for (var update : updates) {
      var committed = ScriptedKeys.start(update);
      var batch = node.next();
      assertEquals(sequence, batch.sent().getProducer().getBaseSequence());
      assertEquals(2, batch.sent().getRecordsCount());
      sequence += 2;
      batch.commit(5);
      assertEquals(hashed.partition(), committed.get().partition());
    }
  }

  @Test
  void getWarnsOnceOfProducerThatHashesOverOldCount() throws Exception {
    var warnings = new CopyOnWriteArrayList<String>();
    Logger logger = Logger.getLogger("io.quorum.client");
    logger.setFilter(
        record -> !record.getMessage().contains("grown") || !warnings.add(record.getMessage()));
    try {
      // The producer of `writer` names its partition, and a closed one writes nothing.
      try (Producer closed = client.producer("t")) {
        closed.partitionFor("k");
      }
      client.producer("t").partitionFor("k");
      absentKey();
      node.partitions = 21;
      client.producer("t").partitionFor("k");
      absentKey();
      absentKey();
      client.close();
    } finally {
      logger.setFilter(null);
    }
    assertEquals(1, warnings.size(), warnings.toString());
    assertTrue(warnings.get(0).startsWith("topic t has grown from 20 to 21 partitions; reopen"));
  }

  @Test
  void compareAndSetHasItsConditionAndBatchOfItsOwn() throws Exception {
    Producer producer = client.producer("t");
    KeyState state = absentKey();
    String other = key(state, true);
    var update = supplyAsync(() -> producer.compareAndDelete(state, NewRecord.of(other, "")));
    var first = node.expect("1/0/0 [k, " + other + "]");
    var later = send(producer.partition(state.partition()), "later");
    // The refused batch goes back into the queue, where the later append waits.
    first.refuse("NOT_LEADER");
    var second = node.expect("1/0/0 [k, " + other + "]");
    var sent = second.sent();
    assertTrue(sent.getSameKeys() && !sent.getRecords(0).hasValue());
    assertEquals(List.of(5L, 3L), List.of(sent.getExpectedOffset(), sent.getLeaderEpoch()));
    second.commit(9);
    node.expect("1/0/2 [later]").commit(11);
    assertEquals(List.of(9L, 11L), List.of(update.get().offset(), later.get().offset()));
  }

  @Test
  void stateOfAnotherTopicIsRefusedUnsent() throws Exception {
    Producer producer = client.producer("t");
    var restored = supplyAsync(() -> client.get("t", "k"));
    ScriptedNode.reply(node.gets.take().answers(), GetResponse.newBuilder().setTopicId(8).build());
    var refused =
        assertThrows(RefusedException.class, () -> producer.compareAndDelete(restored.get()));
    assertEquals("TOPIC_REPLACED", refused.reason());
    var foreign = supplyAsync(() -> client.get("other", "k"));
    answerGet(null);
    assertThrows(IllegalArgumentException.class, () -> producer.compareAndDelete(foreign.get()));
    KeyState state = absentKey();
    var keyless = NewRecord.ofValue(ByteString.EMPTY);
    assertThrows(IllegalArgumentException.class, () -> producer.compareAndDelete(state, keyless));
  }

  /** Returns another key, inside or outside the partition of a state. */
  private String key(KeyState state, boolean inside) {
    return Stream.iterate(0, number -> number + 1)
        .map(number -> "j" + number)
        .filter(
            key -> inside == (QuorumClient.partitionOf(key, node.partitions) == state.partition()))
        .findFirst()
        .orElseThrow();
  }

  private KeyState absentKey() throws Exception {
    var state = supplyAsync(() -> client.get("t", "k"));
    answerGet(null);
    return state.get();
  }

  private GetRequest answerGet(@Nullable TextRecord record) throws InterruptedException {
    var answer = GetResponse.newBuilder().setNextOffset(5).setLeaderEpoch(3).setTopicId(7);
    var get = node.gets.take();
    ScriptedNode.reply(get.answers(), (record == null ? answer : answer.setRecord(record)).build());
    return get.request();
  }

  private static CompletableFuture<Committed> send(Writer to, String key) {
    return to.send(List.of(NewRecord.of(key, "")));
  }

  private static <T extends QuorumException> T failure(Class<T> type, Future<?> future) {
    return assertInstanceOf(type, assertThrows(ExecutionException.class, future::get).getCause());
  }
}
