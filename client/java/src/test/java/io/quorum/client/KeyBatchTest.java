package io.quorum.client;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.start;
import static io.quorum.client.ScriptedKeys.written;
import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.quorum.client.ScriptedKeys.Asked;
import io.quorum.v1.BatchRequest;
import io.quorum.v1.BatchResponse;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.GetKeyResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** How the concurrent calls of KV share calls of Batch, and keep their own outcomes. */
class KeyBatchTest extends KeysFixture {
  private static final CommitResponse COMMITTED =
      CommitResponse.newBuilder().setTxn(written(5)).build();

  private final List<Thread> callers = new ArrayList<>();

  @Test
  void getManyKeepsOrderAndLimitsOfBatches() throws Exception {
    assertEquals(List.of(), kv.getMany(List.<String>of()));
    keys.holdsBatches = true;
    List<String> names = IntStream.range(0, 256).mapToObj(number -> "k" + number).toList();
    var many = start(() -> kv.getMany(names));
    var batches = List.of(keys.batches.take(), keys.batches.take());
    assertEquals(
        List.of(126, 128),
        batches.stream().map(batch -> batch.request().getOperationsCount()).sorted().toList());
    batches.forEach(batch -> new ScriptedBatch(batch).dealTo(keys));
    var gets = new ArrayList<Asked<GetKeyRequest, GetKeyResponse>>();
    while (gets.size() < names.size()) {
      gets.add(keys.gets.take());
    }
    gets.reversed().forEach(KeyBatchTest::echo);
    assertEquals(
        names, many.get().stream().map(entry -> entry.get().value().toStringUtf8()).toList());
  }

  @Test
  void batchOfLargeRequestsStaysBelowOneMebibyte() throws Exception {
    keys.holdsBatches = true;
    var _ = start(() -> kv.getMany(Collections.nCopies(102, "k".repeat(16_000))));
    for (int operations = 0; operations < 100; ) {
      BatchRequest batch = keys.batches.take().request();
      assertTrue(batch.getSerializedSize() <= 1 << 20);
      operations += batch.getOperationsCount();
    }
  }

  @Test
  void failedGetFailsGetManyAndCancelsItsBatch() throws Exception {
    keys.holdsBatches = true;
    var many = start(() -> kv.getMany(List.of("a", "b", "c", "d")));
    var batch = keys.batches.take();
    keys.gets.take().refuse("ACCESS_DENIED");
    assertEquals("ACCESS_DENIED", failure(RefusedException.class, many).reason());
    awaitCancel(batch);
  }

  @Test
  void slowAndFailedOperationsHoldUpNoNeighbour() throws Exception {
    var calls = together(() -> kv.get("slow"), () -> kv.get("denied"), () -> kv.get("fast"));
    new ScriptedBatch(keys.batches.take()).dealTo(keys);
    var slow = keys.gets.take();
    keys.gets.take().refuse("ACCESS_DENIED");
    keys.gets.take().reply(GetKeyResponse.getDefaultInstance());
    assertEquals("ACCESS_DENIED", failure(RefusedException.class, calls.get(1)).reason());
    assertEquals(Optional.empty(), calls.get(2).get());
    assertFalse(calls.get(0).isDone());
    echo(slow);
    assertNotEquals(Optional.empty(), calls.get(0).get());
  }

  @Test
  void brokenStreamRepeatsOnlyWritesWithoutResult() throws Exception {
    var puts = putsTogether();
    var batch = keys.batches.take();
    keys.holdsBatches = false;
    new ScriptedBatch(batch).dealTo(keys);
    keys.commits.take().reply(COMMITTED);
    var lost = keys.commits.take().request();
    puts.get(0).get();
    // The result above disproves this refusal.
    batch.refuse("THROTTLED");
    var again = keys.commits.take();
    assertEquals(lost.getProducer(), again.request().getProducer());
    assertTrue(again.request().getRetry());
    again.reply(COMMITTED.toBuilder().setDuplicate(true).build());
    puts.get(1).get();
    assertTrue(keys.commits.isEmpty());
  }

  @Test
  void brokenStreamLeavesUnstampedWritesUnknown() throws Exception {
    nodes.forEach(node -> node.refusesIds = true);
    occupyNode();
    var put = start(() -> kv.put("k", "v"));
    var batch = keys.batches.take();
    assertTrue(batch.request().getOperations(0).hasTxn());
    batch.fail(Status.UNAVAILABLE);
    failure(UnknownOutcomeException.class, put);
  }

  @Test
  void refusedBatchLeavesNoDoubt() throws Exception {
    var puts = putsTogether();
    var batch = keys.batches.take();
    keys.holdsBatches = false;
    batch.refuse("THROTTLED");
    for (int put = 0; put < puts.size(); put++) {
      var again = keys.commits.take();
      assertFalse(again.request().getRetry());
      again.refuse("ACCESS_DENIED");
    }
    puts.forEach(put -> failure(RefusedException.class, put));
  }

  @Test
  void onlyUnimplementedResultMarksTenant() throws Exception {
    var puts = putsTogether();
    var batch = keys.batches.take();
    new ScriptedBatch(batch).dealTo(keys);
    keys.commits.take().fail(Status.UNIMPLEMENTED);
    new ScriptedBatch(keys.batches.take()).dealTo(keys);
    keys.txns.take().reply(written(5));
    puts.get(0).get();
    batch.fail(Status.UNIMPLEMENTED);
    String message = failure(UnknownOutcomeException.class, puts.get(1)).toString();
    assertTrue(message.contains("upgrade the nodes first"), message);
    assertTrue(keys.batches.isEmpty() && keys.txns.isEmpty());
  }

  @Test
  void frozenNodeLosesItsBatch() throws Exception {
    var puts = putsTogether();
    int frozen = keys.batches.take().node();
    keys.holdsBatches = false;
    nodes.get(frozen - 1).ignoreProbes();
    for (int put = 0; put < puts.size(); put++) {
      var again = keys.commits.take();
      assertTrue(again.node() != frozen && again.request().getRetry());
      again.reply(COMMITTED);
    }
    for (Future<?> put : puts) {
      put.get();
    }
  }

  @Test
  void eachCallerKeepsItsDeadlineAndLastOneCancelsBatch() throws Exception {
    KV hasty = kv.withTimeout(Duration.ofMillis(2900));
    var calls = together(() -> hasty.get("a"), () -> kv.get("b"));
    var batch = keys.batches.take();
    int shortMs = batch.request().getOperations(0).getDeadlineMs();
    int longMs = batch.request().getOperations(1).getDeadlineMs();
    assertTrue(shortMs > 0 && shortMs < longMs, shortMs + " " + longMs);
    assertTrue(requireNonNull(batch.deadline()).timeRemaining(MILLISECONDS) > shortMs);
    callers.getFirst().interrupt();
    failure(RefusedException.class, calls.get(0));
    assertFalse(calls.get(1).isDone());
    callers.getLast().interrupt();
    awaitCancel(batch);
  }

  @Test
  void operationOfCallerThatHasLeftIsNotSent() throws Exception {
    Callable<Object> leaves =
        () -> {
          Thread.currentThread().interrupt();
          return kv.get("left");
        };
    var calls = together(leaves, () -> kv.get("stays"));
    failure(RefusedException.class, calls.get(0));
    var operations = keys.batches.take().request().getOperationsList();
    assertEquals(
        List.of(copyFromUtf8("stays")),
        operations.stream().map(operation -> operation.getGet().getBinaryKey()).toList());
  }

  @Test
  void malformedAndMissingResultsAreRepeated() throws Exception {
    var result = BatchResponse.Result.newBuilder().setIndex(0);
    for (var bad :
        List.of(
            BatchResponse.newBuilder(),
            BatchResponse.newBuilder().addResults(result.clone().setTxn(written(5))),
            BatchResponse.newBuilder().addResults(result.clone().setIndex(-1)))) {
      var get = together(() -> kv.get("k")).getFirst();
      var batch = keys.batches.take();
      keys.holdsBatches = false;
      batch.reply(bad.build());
      echo(keys.gets.take());
      assertTrue(get.get() instanceof Optional<?> entry && entry.isPresent());
    }
  }

  @Test
  void largeWritesLeasesAndLocksGoAlone() throws Exception {
    occupyNode();
    var large = start(() -> kv.put("k", "v".repeat(17 << 10)));
    keys.commits.take().reply(COMMITTED);
    large.get();
    var lease = start(() -> kv.put("k", "v", WriteOptions.builder().ttl(WAIT).build()));
    keys.commits.take().reply(COMMITTED);
    lease.get();
    var locked =
        start(() -> {
          var options = LockOptions.builder().ttl(WAIT).build();
          kv.lock("k", options, lock -> lock.txn(Txn.builder().put("a", "b").build()));
          return true;
        });
    ScriptedKeys.hold(keys.locks.take(), 5);
    keys.commits.take().reply(COMMITTED);
    keys.commits.take().reply(COMMITTED);
    assertTrue(locked.get() && keys.batches.isEmpty());
  }

  @Test
  void closeEndsOpenBatch() throws Exception {
    var puts = putsTogether();
    var _ = keys.batches.take();
    client.close();
    puts.forEach(put -> failure(UnknownOutcomeException.class, put));
  }

  /** Leaves two unary calls open, so that all further ones go into batches. */
  private void occupyNode() throws InterruptedException {
    keys.holdsBatches = false;
    for (int call = 0; call < 2; call++) {
      var _ = start(() -> kv.get("open"));
      var _ = keys.gets.take();
    }
    keys.holdsBatches = true;
  }

  /** Starts two Puts that have their stamps at hand, and so share a batch. */
  private List<Future<Object>> putsTogether() throws Exception {
    var first = List.of(start(() -> kv.put("k", "v")), start(() -> kv.put("k", "v")));
    List.of(keys.commits.take(), keys.commits.take()).forEach(commit -> commit.reply(COMMITTED));
    for (Future<?> put : first) {
      put.get();
    }
    return together(() -> kv.put("a", "v"), () -> kv.put("b", "v"));
  }

  /** Holds the client's loop until all calls wait for it, so that they share a batch. */
  private List<Future<Object>> together(Callable<?>... calls) throws Exception {
    occupyNode();
    var field = client.getClass().getDeclaredField("loop");
    field.setAccessible(true);
    var release = new CompletableFuture<Boolean>();
    ((Executor) field.get(client)).execute(release::join);
    var futures = new ArrayList<Future<Object>>();
    for (Callable<?> call : calls) {
      var task = new FutureTask<Object>(call::call);
      callers.add(Thread.ofPlatform().daemon().start(task));
      futures.add(task);
      while (callers.getLast().getState() != Thread.State.WAITING) {
        Thread.sleep(1);
      }
    }
    release.complete(true);
    return futures;
  }

  private static void echo(Asked<GetKeyRequest, GetKeyResponse> get) {
    var answer = GetKeyResponse.newBuilder();
    answer.getEntryBuilder().setBinaryValue(get.request().getBinaryKey());
    get.reply(answer.build());
  }

  private static void awaitCancel(Asked<?, ?> call) throws InterruptedException {
    while (!((ServerCallStreamObserver<?>) call.answers()).isCancelled()) {
      Thread.sleep(1);
    }
    assertFalse(
        requireNonNull(call.deadline()).isExpired(), "only its deadline has ended the call");
  }
}
