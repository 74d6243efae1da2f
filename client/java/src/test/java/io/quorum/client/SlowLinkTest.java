package io.quorum.client;

import static java.util.concurrent.CompletableFuture.supplyAsync;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.grpc.stub.ServerCallStreamObserver;
import io.quorum.v1.GetResponse;
import io.quorum.v1.LeadResponse;
import io.quorum.v1.TailManyResponse;
import io.quorum.v1.TextRecord;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Transfers that take longer than the limits of an attempt and of a stream. A second node answers
 * probes at once, so the busy one could pass for silent.
 */
class SlowLinkTest {
  private static final ByteString LARGE =
      ByteString.copyFrom(new byte[8 * SlowLink.BYTES_PER_SECOND]);
  private static final GetResponse LARGE_VALUE =
      GetResponse.newBuilder().setRecord(TextRecord.newBuilder().setBinaryValue(LARGE)).build();

  private ScriptedNode node;
  private ScriptedNode other;
  private SlowLink link;
  private SlowLink otherLink;
  private QuorumClient client;

  @BeforeEach
  void connect() throws Exception {
    node = new ScriptedNode(1);
    other = new ScriptedNode(2);
    link = new SlowLink(node.port());
    otherLink = new SlowLink(other.port());
    // The client picks its node by chance.
    while (true) {
      client =
          QuorumClient.builder(link.address() + "," + otherLink.address())
              .timeout(KeysFixture.WAIT)
              .connect();
      var state = supplyAsync(() -> client.get("t", "k"));
      while (node.gets.isEmpty() && other.gets.isEmpty()) {
        Thread.sleep(10);
      }
      ScriptedNode chosen = node.gets.isEmpty() ? other : node;
      ScriptedNode.reply(chosen.gets.take().answers(), GetResponse.getDefaultInstance());
      state.get();
      if (chosen.equals(node)) {
        return;
      }
      client.close();
    }
  }

  @AfterEach
  void close() throws IOException {
    // After a failed test, close would otherwise wait for answers that nobody gives.
    Thread.currentThread().interrupt();
    try {
      client.close();
    } catch (QuorumException expected) {
      // The tests have checked the futures.
    }
    var _ = Thread.interrupted();
    link.close();
    otherLink.close();
    node.close();
    other.close();
  }

  @Test
  void getIsRepeatedOnlyAfterFirstDeadlineAndCallBehindItWaits() throws Exception {
    var options = GetOptions.builder().partition(0).build();
    var large = supplyAsync(() -> client.get("t", "k"));
    ScriptedNode.reply(node.gets.take().answers(), LARGE_VALUE);
    ScriptedNode.reply(other.gets.take().answers(), LARGE_VALUE);
    var behind = supplyAsync(() -> client.get("t", ByteString.EMPTY, options));
    ScriptedNode.reply(other.gets.take().answers(), GetResponse.getDefaultInstance());
    assertEquals(Optional.of(LARGE), withoutRetry(large).value());
    withoutRetry(behind);
  }

  @Test
  void tailKeepsItsStream() throws Exception {
    Tail tail = client.tail("t", 0, Start.from(0));
    var stream = node.tails.take();
    var message = TailManyResponse.newBuilder();
    var entry = message.addEntriesBuilder().setId(stream.request().getAdd(0).getId());
    entry
        .getResponseBuilder()
        .getRecordsBuilder()
        .addBatchesBuilder()
        .addRecordsBuilder()
        .setValue(LARGE);
    stream.answers().onNext(message.build());
    List<TailEvent> events = List.of();
    while (events.isEmpty()) {
      assertNoRetry();
      events = tail.poll(Duration.ofMillis(10));
    }
    assertEquals(LARGE, ((TailEvent.Entry) events.get(0)).value());
  }

  @Test
  void appendIsSentOnce() throws Exception {
    var sent = client.producer("t").partition(0).send(List.of(NewRecord.ofValue(LARGE)));
    while (!node.hasBatch()) {
      assertFalse(other.hasBatch());
      Thread.sleep(10);
    }
    node.next().commit(3);
    assertEquals(3, withoutRetry(sent).offset());
  }

  @Test
  void burstAfterSmallAppendsGoesOneBatchAtTime() throws Exception {
    Writer writer = client.producer("t").partition(0);
    for (int i = 0; i < 5; i++) {
      var small = writer.send(List.of(NewRecord.of("k", "v")));
      node.next().commit(i);
      small.get();
    }
    // Two of these exceed a batch, and one needs more than a second.
    var large = List.of(NewRecord.ofValue(LARGE.substring(0, 270_000)));
    var first = writer.send(large);
    var second = writer.send(large);
    var batch = node.next();
    // A second batch would have shared the link, and so would arrive about now.
    assertNull(node.poll(500));
    assertTrue(link.bytesCarried() < 400_000, "the second batch has gone ahead");
    batch.commit(5);
    node.next().commit(6);
    assertEquals(List.of(5L, 6L), List.of(first.get().offset(), second.get().offset()));
  }

  @Test
  void largeAppendOpensItsOwnStream() throws Exception {
    Writer writer = client.producer("t").partition(0);
    var small = List.of(NewRecord.of("k", "v"));
    var learnsLeader = writer.send(small);
    node.next().commit(0);
    learnsLeader.get();
    var opensStream = writer.send(small);
    var earlier = node.next();
    var large = writer.send(List.of(NewRecord.ofValue(LARGE.substring(0, 70_000))));
    earlier.commit(1);
    var later = node.next();
    assertNotSame(earlier.exchange().answers(), later.exchange().answers());
    later.commit(2);
    commitRetries(node, large, 2);
    assertEquals(List.of(1L, 2L), List.of(opensStream.get().offset(), large.get().offset()));
  }

  @Test
  void nodeThatFreezesDuringDownloadIsLeft() throws Exception {
    var state = supplyAsync(() -> client.get("t", "k"));
    link.freezeAfter(SlowLink.BYTES_PER_SECOND);
    ScriptedNode.reply(node.gets.take().answers(), LARGE_VALUE);
    ScriptedNode.reply(other.gets.take().answers(), GetResponse.getDefaultInstance());
    assertEquals(Optional.empty(), state.get().value());
  }

  @Test
  void nodeThatFreezesDuringUploadIsLeft() throws Exception {
    link.freezeAfter(SlowLink.BYTES_PER_SECOND);
    var record = NewRecord.ofValue(LARGE.substring(0, 2 * SlowLink.BYTES_PER_SECOND));
    var sent = client.producer("t").partition(0).send(List.of(record));
    other.next().commit(3);
    commitRetries(other, sent, 3);
    assertEquals(3, sent.get().offset());
  }

  @Test
  void answeredProbesDoNotKeepCallThatNodeHolds() throws Exception {
    var state = supplyAsync(() -> client.get("t", "k"));
    node.gets.take();
    ScriptedNode.reply(other.gets.take().answers(), GetResponse.getDefaultInstance());
    state.get();
  }

  @Test
  void memberKeepsTableWhileCoordinatorIsLate() throws Exception {
    node.answersHeartbeats = false;
    client.lead("t", Shard::awaitEnd);
    var lead = node.leads.take();
    var table = (ServerCallStreamObserver<TailManyResponse>) node.tails.take().answers();
    var lost = LeadResponse.newBuilder();
    lost.getLostBuilder().addPartitionsBuilder().setToken(1);
    lead.answers().onNext(lost.build());
    // An unused table lingers for 5 s.
    for (int second = 0; second < 7; second++) {
      table.onNext(TailManyResponse.getDefaultInstance());
      assertNull(node.tails.poll(1, TimeUnit.SECONDS));
      assertFalse(table.isCancelled());
    }
  }

  /** On a busy machine, an attempt may time out before its answer arrives. */
  private static void commitRetries(ScriptedNode at, Future<?> append, long offset)
      throws InterruptedException {
    while (!append.isDone()) {
      if (at.hasBatch()) {
        at.next().commit(offset);
      }
      Thread.sleep(10);
    }
  }

  private <T> T withoutRetry(Future<T> call) throws Exception {
    while (!call.isDone()) {
      assertNoRetry();
      Thread.sleep(10);
    }
    return call.get();
  }

  private void assertNoRetry() {
    for (ScriptedNode one : List.of(node, other)) {
      assertTrue(one.gets.isEmpty() && one.tails.isEmpty() && !one.hasBatch(), "a second attempt");
    }
  }
}
