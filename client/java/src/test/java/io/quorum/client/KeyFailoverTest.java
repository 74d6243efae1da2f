package io.quorum.client;

import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.start;
import static io.quorum.client.ScriptedKeys.written;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Context;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.protobuf.StatusProto;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.GetKeyResponse;
import io.quorum.v1.HistoryRequest;
import io.quorum.v1.HistoryResponse;
import io.quorum.v1.HistoryServiceGrpc;
import io.quorum.v1.ListRequest;
import io.quorum.v1.ListResponse;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.WatchRequest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

/** How the stub of KeyService leaves a bad node, and how a client does so behind one address. */
class KeyFailoverTest extends KeysFixture {
  private static final GetKeyRequest GET = GetKeyRequest.getDefaultInstance();
  private static final GetKeyResponse ABSENT = GetKeyResponse.newBuilder().setTopicId(7).build();

  @Test
  void silentNodeLosesReadsAndWatchesButKeepsWrites() throws Exception {
    var watch = start(() -> client.keys().watch(WatchRequest.getDefaultInstance()).next());
    keys.watches.take();
    var write = start(() -> client.keys().txn(TxnRequest.getDefaultInstance()));
    var held = keys.txns.take();
    var get = start(() -> client.keys().get(GET));
    nodes.get(keys.gets.take().node() - 1).ignoreProbes();
    var second = keys.gets.take();
    assertNotEquals(held.node(), second.node());
    second.reply(ABSENT);
    assertEquals(ABSENT, get.get());
    assertEquals(Status.Code.UNAVAILABLE, code(watch));
    held.reply(written(5));
    assertEquals(written(5), write.get());
  }

  @Test
  void historyLeavesStoppingAndSilentNodes() throws Exception {
    var stub = HistoryServiceGrpc.newBlockingStub(client.channel());
    var history = start(() -> stub.history(HistoryRequest.getDefaultInstance()));
    keys.histories.take().refuse("SHUTTING_DOWN");
    int silent = keys.histories.take().node();
    nodes.get(silent - 1).ignoreProbes();
    var third = keys.histories.take();
    assertNotEquals(silent, third.node());
    third.reply(HistoryResponse.newBuilder().setTopicId(7).build());
    assertEquals(7, history.get().getTopicId());
  }

  @Test
  void stubKeepsItsErrors() throws Exception {
    var list = start(() -> client.keys().list(ListRequest.getDefaultInstance()));
    keys.lists.take().refuse("SHUTTING_DOWN");
    keys.lists.take().fail("THROTTLED", Map.of());
    assertEquals(
        ScriptedNode.status("THROTTLED", Map.of()),
        StatusProto.fromThrowable(failure(StatusRuntimeException.class, list)));
    var local = start(() -> client.keys().get(GET.toBuilder().setNoForward(true).build()));
    keys.gets.take().fail(Status.UNAVAILABLE);
    assertEquals(Status.Code.UNAVAILABLE, code(local));
    var write = start(() -> client.keys().txn(TxnRequest.getDefaultInstance()));
    keys.txns.take().fail(Status.UNAVAILABLE);
    assertEquals(Status.Code.UNAVAILABLE, code(write));
    assertTrue(keys.gets.isEmpty() && keys.txns.isEmpty());
  }

  @Test
  void retriesEndWithDeadlineContextOrClient() throws Exception {
    try (var context = Context.current().withCancellation()) {
      var cancelled = start(context.wrap(() -> client.keys().get(GET)));
      var closed = start(() -> client.keys().get(GET));
      keys.gets.take();
      keys.gets.take();
      var timed = start(() -> client.keys().withDeadlineAfter(2, SECONDS).get(GET));
      keys.gets.take();
      nodes.forEach(ScriptedNode::close);
      failure(StatusRuntimeException.class, timed);
      context.cancel(null);
      assertEquals(Status.Code.CANCELLED, code(cancelled));
      assertFalse(closed.isDone());
      client.close();
      failure(StatusRuntimeException.class, closed);
    }
  }

  @Test
  void stubWatchOutlastsSlowReaderButNoSilence() throws Exception {
    var request = WatchRequest.newBuilder();
    request.getProgressIntervalBuilder().setSeconds(1);
    var messages = client.keys().watch(request.build());
    KeyWatchTest.send(keys.watches.take(), "a", "b", "c", "d");
    assertEquals("a", messages.next().getResumeToken());
    Thread.sleep(3500);
    for (String token : List.of("b", "c", "d")) {
      assertEquals(token, messages.next().getResumeToken());
    }
    assertEquals(Status.Code.UNAVAILABLE, code(start(messages::next)));
  }

  @Test
  void timeoutOpensNewConnectionsUntilOneAnswers() throws Exception {
    int frozen = nodes.get(0).port();
    try (var proxy = new SlowLink(frozen, frozen, nodes.get(1).port());
        var behind = QuorumClient.builder(proxy.address()).direct(true).timeout(WAIT).connect()) {
      nodes.get(0).ignoreProbes();
      KV hasty = behind.kv("t").withTimeout(Duration.ofSeconds(1));
      assertThrows(RefusedException.class, () -> hasty.get("k"));
      var list = start(() -> behind.kv("t").list(""));
      var asked = keys.lists.take();
      assertEquals(2, asked.node());
      asked.reply(ListResponse.getDefaultInstance());
      assertEquals(List.of(), list.get());
    }
  }

  @Test
  void slowHandshakeFinishes() throws Exception {
    try (var proxy = new SlowLink(nodes.get(0).port())) {
      proxy.handshakeMs = 2000;
      try (var slow = QuorumClient.builder(proxy.address()).timeout(WAIT).connect()) {
        var get = start(() -> slow.kv("t").get("k"));
        // The retry needs a new connection, beside which the client dials further ones.
        keys.gets.take().fail(Status.UNAVAILABLE);
        keys.gets.take().reply(ABSENT);
        assertEquals(Optional.empty(), get.get());
      }
    }
  }

  private static Status.Code code(Future<?> call) {
    return failure(StatusRuntimeException.class, call).getStatus().getCode();
  }
}
