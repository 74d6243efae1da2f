package io.quorum.client;

import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.start;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import io.quorum.v1.ConsumeRequest;
import io.quorum.v1.ConsumeResponse;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeoutException;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A consumer's lease, answers and streams, with a node that the test plays. */
class ConsumeStreamTest {
  private static final Duration WAIT = KeysFixture.WAIT;

  /** A call of the handler, which waits for its outcome. */
  private record Handling(Batch batch, CompletableFuture<Boolean> outcome) {}

  private final BlockingQueue<Handling> calls = new LinkedBlockingQueue<>();
  private final BlockingQueue<ShardFailedException> errors = new LinkedBlockingQueue<>();
  private final CompletableFuture<Boolean> caseEnd = new CompletableFuture<>();
  private ScriptedNode node;
  private QuorumClient client;
  private Future<Member> member;
  private ConsumeRequest first;
  private StreamObserver<ConsumeResponse> stream;

  @BeforeEach
  void consume() throws Exception {
    node = new ScriptedNode();
    client = QuorumClient.builder(node.address()).timeout(WAIT).connect();
    var options = ConsumeOptions.builder().onError(errors::add).build();
    member = start(() -> client.consume("t", "g", options, this::handle));
    var opening = node.consumes.take();
    first = opening.request();
    stream = opening.answers();
  }

  @AfterEach
  void close() {
    // Otherwise close would wait for a handover that nobody answers.
    Thread.currentThread().interrupt();
    client.close();
    var _ = Thread.interrupted();
    node.close();
    caseEnd.complete(true);
  }

  @Test
  void batchWaitsForLease() throws Exception {
    say(batches(0, 5, 1));
    settle();
    assertFalse(member.isDone() || first.getLeased());
    lease(Duration.ZERO);
    settle();
    lease(WAIT);
    call(1).outcome.complete(true);
    var request = hear(one -> one.getAcksCount() > 0);
    assertEquals(List.of("0/5/1"), request.getAcksList());
    assertTrue(request.getLeased());
  }

  @Test
  void batchThatOutlastsLeaseIsReturnedEvenAfterSuccess() throws Exception {
    Handling call = begin(1, 2);
    lease(Duration.ZERO);
    assertTrue(call.batch.awaitLoss(WAIT));
    assertGivenBack(call);
  }

  @Test
  void lateLeaseHidesNoGap() throws Exception {
    Handling call = begin(1);
    // As after a pause of the process: the lease is over, and its timer has not run yet.
    var grants = member.get().getClass().getDeclaredField("grants");
    grants.setAccessible(true);
    var leaseEnd = grants.getType().getDeclaredField("leaseEnd");
    leaseEnd.setAccessible(true);
    leaseEnd.setLong(grants.get(member.get()), 0);
    assertGivenBack(call);
  }

  @Test
  void newGrantWaitsForHandlerOfLostOne() throws Exception {
    Handling old = begin(1);
    say(batches(0, 6, 1).addLost(grant()));
    assertTrue(old.batch.awaitLoss(WAIT));
    settle();
    old.outcome.complete(true);
    call(1).outcome.complete(true);
    assertEquals(List.of("0/6/1"), hear(one -> one.getAcksCount() > 0).getAcksList());
  }

  @Test
  void revokeLetsRunningBatchFinishAndReturnsNext() throws Exception {
    Handling call = begin(1, 2, 3);
    say(ConsumeResponse.newBuilder().addRevoked(grant()));
    settle();
    assertTrue(call.batch.held());
    call.outcome.complete(true);
    var request = hear(one -> one.getReturnedCount() > 0);
    assertEquals(List.of("0/5/1"), request.getAcksList());
    assertEquals(List.of("0/5/2"), request.getReturnedList());
  }

  @Test
  void slowHandlerAndItsHangAreNamed() throws Exception {
    try (var log = new CapturedLog("still running")) {
      lease(WAIT);
      say(batches(0, 5, 1).setTimeout(com.google.protobuf.Duration.newBuilder().setSeconds(1)));
      say(ConsumeResponse.newBuilder().addRevoked(grant()));
      assertTrue(log.take().startsWith("consume t:0 in group g: the batch up to offset 1 "));
      assertInstanceOf(TimeoutException.class, errors.take().getCause());
    }
  }

  @Test
  void newStreamRepeatsTokenAndAllAnswers() throws Exception {
    begin(1, 2, 3).outcome.complete(true);
    Handling running = call(2);
    say(batches(1, 6, 7, 8).setResumeToken("r"));
    call(7).outcome.complete(false);
    String text = hear(one -> one.getFailedCount() > 0).getFailed(0).getMessage();
    assertTrue(text.startsWith("java.io.IOException: ?x") && text.length() == 1024, text);
    List<Runnable> ends =
        List.of(() -> stream.onError(Status.UNAVAILABLE.asException()), () -> stream.onCompleted());
    for (Runnable end : ends) {
      end.run();
      ConsumeRequest next = nextStream();
      assertEquals(first.getMember() + " r", next.getMember() + " " + next.getResumeToken());
      assertEquals(List.of("0/5/1"), next.getAcksList());
      assertEquals(List.of("0/5/2", "0/5/3"), next.getRunningList());
      assertEquals("1/6/7", next.getFailed(0).getAck());
      assertFalse(next.getLeased());
    }
    running.outcome.complete(true);
    assertEquals(List.of("0/5/2"), hear(one -> one.getAcksCount() > 0).getAcksList());
  }

  @Test
  void silentStreamStaysOpenUntilNextHasLeaseUnlessItHasNoToken() throws Exception {
    node.answersHeartbeats = false;
    first = nextStream();
    node.cancelledConsumes.acquire();
    say(ConsumeResponse.newBuilder().setResumeToken("r"));
    var _ = nextStream();
    assertFalse(node.cancelledConsumes.tryAcquire(100, MILLISECONDS));
    lease(WAIT);
    node.cancelledConsumes.acquire();
  }

  @Test
  void nodeWithoutConsumeGetsAdvice() {
    stream.onError(Status.UNIMPLEMENTED.asException());
    assertTrue(failure(RefusedException.class, member).toString().contains("upgrade the nodes"));
  }

  @Test
  void firstLeaseHasTimeLimit() throws Exception {
    // A short timeout from the start would fail the first calls on a busy machine.
    var timeout = client.getClass().getDeclaredField("timeoutMs");
    timeout.setAccessible(true);
    timeout.setLong(client, 200);
    var error = assertThrows(RefusedException.class, () -> client.consume("t", "g", batch -> {}));
    assertEquals(Status.Code.DEADLINE_EXCEEDED, error.code());
  }

  @Test
  void closeReturnsLaterBatchesAndBringsLastAckToAnotherStream() throws Exception {
    Handling call = begin(1);
    var closing = startClose();
    say(batches(1, 6, 7));
    assertEquals(List.of("1/6/7"), hear(one -> one.getReturnedCount() > 0).getReturnedList());
    call.outcome.complete(true);
    var _ = hear(one -> one.getAcksCount() > 0);
    stream.onError(Status.UNAVAILABLE.asException());
    ConsumeRequest next = nextStream();
    assertTrue(next.getLeave());
    assertEquals(List.of("0/5/1"), next.getAcksList());
    stream.onCompleted();
    closing.get();
  }

  @Test
  void closeEndsWithLeaseButWaitsForHandler() throws Exception {
    Handling call = begin(1);
    var closing = startClose();
    lease(Duration.ZERO);
    assertTrue(call.batch.awaitLoss(WAIT));
    assertThrows(TimeoutException.class, () -> closing.get(100, MILLISECONDS));
    call.outcome.complete(true);
    closing.get();
  }

  private void handle(Batch batch) throws Exception {
    var call = new Handling(batch, new CompletableFuture<>());
    // A handler that outlived its case would hang the cases that wait for all threads.
    var _ = caseEnd.thenAccept(call.outcome::complete);
    calls.add(call);
    if (!call.outcome.get()) {
      throw new IOException("\udc80" + "x".repeat(5000));
    }
  }

  private Future<Boolean> startClose() throws InterruptedException {
    var closing =
        start(() -> {
          member.get().close();
          member.get().await();
          return true;
        });
    var _ = hear(ConsumeRequest::getLeave);
    return closing;
  }

  private void assertGivenBack(Handling call) throws InterruptedException {
    lease(WAIT);
    settle();
    assertFalse(call.batch.held());
    assertTrue(node.consumes.stream().allMatch(one -> one.request().getReturnedCount() == 0));
    call.outcome.complete(true);
    var request = hear(one -> one.getReturnedCount() > 0);
    assertEquals(List.of("0/5/1"), request.getReturnedList());
    assertEquals(List.of(), request.getAcksList());
    say(batches(0, 5, 3));
    settle();
  }

  /** Gives a lease and batches of partition 0, and returns the first call. */
  private Handling begin(int... offsets) throws InterruptedException {
    lease(WAIT);
    say(batches(0, 5, offsets));
    return call(offsets[0]);
  }

  private Handling call(int offset) throws InterruptedException {
    Handling call = calls.take();
    assertEquals(offset, call.batch.entries().getFirst().offset());
    return call;
  }

  /** Proves that the client has taken all responses, and has started no call. */
  private void settle() throws InterruptedException {
    var response = ConsumeResponse.newBuilder();
    response.addProblemsBuilder().setPartition(9).getStatusBuilder().setCode(9);
    say(response);
    var _ = errors.take();
    assertNull(calls.poll(100, MILLISECONDS));
  }

  private ConsumeRequest nextStream() throws InterruptedException {
    return hear(request -> !request.getTopic().isEmpty());
  }

  /** Skips to a request, and answers on its stream from now on. */
  private ConsumeRequest hear(Predicate<ConsumeRequest> isWanted) throws InterruptedException {
    while (true) {
      var exchange = node.consumes.take();
      stream = exchange.answers();
      if (isWanted.test(exchange.request())) {
        return exchange.request();
      }
    }
  }

  private void lease(Duration time) throws InterruptedException {
    var response = ConsumeResponse.newBuilder();
    var lease = response.getLeaseBuilder().setNumber(hear(one -> one.getNumber() > 0).getNumber());
    lease.getValidForBuilder().setSeconds(time.toSeconds());
    say(response);
  }

  private void say(ConsumeResponse.Builder response) {
    stream.onNext(response.build());
  }

  private static ConsumeResponse.Grant.Builder grant() {
    return ConsumeResponse.Grant.newBuilder().setPartition(0).setToken(5);
  }

  private static ConsumeResponse.Builder batches(int partition, int token, int... offsets) {
    var response = ConsumeResponse.newBuilder();
    for (int offset : offsets) {
      var batch = response.addBatchesBuilder().setPartition(partition).setToken(token);
      batch.setAck(partition + "/" + token + "/" + offset).setNextOffset(offset + 1L);
      batch.addRecordBatchesBuilder().setBaseOffset(offset).addRecordsBuilder();
    }
    return response;
  }
}
