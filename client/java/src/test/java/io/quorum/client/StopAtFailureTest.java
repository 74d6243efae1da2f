package io.quorum.client;

import static java.util.Objects.requireNonNull;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The node refuses a record of 9 MiB, and the library itself one of 17 MiB. */
@EnabledIfEnvironmentVariable(named = "QUORUMD", matches = ".+")
class StopAtFailureTest extends DevNodeFixture {
  private static final ProducerOptions STOP = ProducerOptions.builder().stopAtFailure(true).build();

  @ParameterizedTest
  @ValueSource(ints = {9, 17})
  void shardEndsAndLogHasOnlyEarlierSends(int mebibytes) throws Exception {
    client.createTopic(topic, 1, Map.of("lead.timeout.ms", "120000"));
    var error = new CompletableFuture<ShardFailedException>();
    var sent = new CompletableFuture<List<CompletableFuture<Committed>>>();
    var options = LeadOptions.builder().onError(error::complete).build();
    ShardFunction function =
        shard -> {
          if (!sent.isDone()) {
            sent.complete(sendAroundLarge(shard, mebibytes));
          }
          shard.awaitEnd();
        };
    try (var member = client.lead(topic, options, function)) {
      assertEquals("RECORD_TOO_LARGE", error.get().reason());
      assertInstanceOf(FencedException.class, refusal(sent.get().get(3)));
    }
    assertEquals(List.of("a", "b"), keys());
  }

  @ParameterizedTest
  @CsvSource({"9, false", "17, false", "9, true", "17, true"})
  void refusedBlockingAppendEndsShardOnlyWithOption(int mebibytes, boolean stops) throws Exception {
    client.createTopic(topic, 1, Map.of("lead.timeout.ms", "120000"));
    var granted = new CompletableFuture<Shard>();
    var options = LeadOptions.builder().stopAtFailure(stops).build();
    try (var member = client.lead(topic, options, granted::complete)) {
      Shard shard = granted.get();
      String large = "x".repeat(mebibytes << 20);
      var refused = assertThrows(RefusedException.class, () -> shard.put("large", large));
      assertEquals("RECORD_TOO_LARGE", refused.reason());
      assertEquals(stops, shard.ended());
      var _ = send(shard, "a", 0).exceptionally(error -> null).join();
    }
    assertEquals(stops ? List.of() : List.of("a"), keys());
  }

  @Test
  void sendThatTimesOutInQueueEndsShard() throws Exception {
    try (var node = new ScriptedNode();
        var scripted = QuorumClient.builder(node.address()).timeout(WAIT).connect()) {
      var granted = new CompletableFuture<Shard>();
      var member =
          scripted.lead("t", LeadOptions.builder().noTable(true).build(), granted::complete);
      Shard shard = granted.get();
      var _ = send(shard, "a", 0);
      node.expect("9/0/0 [a]");
      refusal(send(shard.withTimeout(Duration.ofMillis(20)), "b", 0));
      assertTrue(shard.ended());
      assertThrows(FencedException.class, () -> shard.put("c", ""));
      member.close();
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {9, 17})
  void producerStopsOnlyThatPartition(int mebibytes) {
    client.createTopic(topic, 2, Map.of());
    Producer producer = client.producer(topic, STOP);
    var sent = sendAroundLarge(producer.partition(0), mebibytes);
    assertEquals("RECORD_TOO_LARGE", refusal(sent.get(2)).reason());
    assertTrue(refusal(sent.get(3)).toString().contains("stopped at an earlier failure"));
    assertThrows(RefusedException.class, () -> producer.partition(0).put("d", ""));
    assertEquals(1, producer.partition(1).put("d", "").partition());
    assertThrows(RefusedException.class, producer::close);
    assertEquals(List.of("a", "b"), keys());
  }

  @Test
  void laterSendsOfProducerGoOnByDefault() {
    client.createTopic(topic, 1, Map.of());
    Producer producer = client.producer(topic);
    var _ = sendAroundLarge(producer.partition(0), 9);
    assertThrows(RefusedException.class, producer::close);
    assertEquals(List.of("a", "b", "c"), keys());
  }

  @Test
  void sendThatTimesOutInFullBufferStopsProducer() throws Exception {
    var options = ProducerOptions.builder().stopAtFailure(true).bufferBytes(1).build();
    try (var node = new ScriptedNode();
        var scripted = QuorumClient.builder(node.address()).timeout(WAIT).connect()) {
      Producer producer = scripted.producer("t", options);
      Writer writer = producer.partition(0);
      var first = send(writer, "a", 0);
      var batch = node.expect("1/0/0 [a]");
      refusal(send(writer.withTimeout(Duration.ofMillis(20)), "b", 0));
      batch.commit(3);
      assertEquals(3, first.get().offset());
      assertThrows(RefusedException.class, () -> writer.put("c", ""));
      assertThrows(RefusedException.class, producer::close);
    }
  }

  private static List<CompletableFuture<Committed>> sendAroundLarge(Writer writer, int mebibytes) {
    return List.of(
        send(writer, "a", 0),
        send(writer, "b", 0),
        send(writer, "large", mebibytes << 20),
        send(writer, "c", 0));
  }

  private static CompletableFuture<Committed> send(Writer writer, String key, int bytes) {
    ByteString value = ByteString.copyFrom(new byte[bytes]);
    return writer.send(List.of(NewRecord.of(ByteString.copyFromUtf8(key), value)));
  }

  private static RefusedException refusal(CompletableFuture<Committed> future) {
    var thrown = assertThrows(CompletionException.class, future::join);
    return assertInstanceOf(RefusedException.class, requireNonNull(thrown.getCause()));
  }

  private List<String> keys() {
    var keys = new ArrayList<String>();
    try (Table table = client.table(topic, 0)) {
      table.sync();
      table.state().rows().keySet().forEach(key -> keys.add(key.toStringUtf8()));
    }
    return keys.stream().sorted().toList();
  }
}
