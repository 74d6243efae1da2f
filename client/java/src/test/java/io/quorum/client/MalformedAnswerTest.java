package io.quorum.client;

import static io.quorum.client.ScriptedKeys.start;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.quorum.v1.GetResponse;
import io.quorum.v1.SnapshotKind;
import io.quorum.v1.TailResponse;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** An answer that breaks the schema's rules costs one attempt, and leaves the client open. */
class MalformedAnswerTest {
  private ScriptedNode node;
  private QuorumClient client;

  @BeforeEach
  void connect() throws IOException {
    node = new ScriptedNode();
    client = QuorumClient.builder(node.address()).timeout(KeysFixture.WAIT).connect();
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void appendWithNegativeOffsetIsRepeated() throws Exception {
    var put = start(() -> client.producer("t").partition(0).put("k", "v"));
    node.expect("1/0/0 [k]").commit(-5);
    node.expect("1/0/0 [k]").commit(5);
    assertEquals(5, put.get().offset());
  }

  @Test
  void getWithNegativeEpochIsRepeated() throws Exception {
    var get = start(() -> client.get("t", "k"));
    for (long epoch : List.of(-1L, 3L)) {
      var answer = GetResponse.newBuilder().setLeaderEpoch(epoch).build();
      ScriptedNode.reply(node.gets.take().answers(), answer);
    }
    assertEquals(3, get.get().position().lastEpoch());
  }

  @Test
  void tailReconnects() throws Exception {
    var negative = TailResponse.newBuilder();
    negative.getProgressBuilder().setNextOffset(-1);
    var restoredWithoutSnapshot = TailResponse.newBuilder();
    restoredWithoutSnapshot
        .getResetBuilder()
        .setStartOffset(3)
        .setKind(SnapshotKind.SNAPSHOT_KIND_RESTORED);
    var sound = TailResponse.newBuilder();
    sound.getRecordsBuilder().addBatchesBuilder().setBaseOffset(4).addRecordsBuilder();
    Tail tail = client.tail("t", 0, Start.earliest());
    for (var message : List.of(negative, restoredWithoutSnapshot, sound)) {
      ScriptedNode.show(node.tails.take(), message);
    }
    assertEquals(4, ((TailEvent.Entry) tail.poll(KeysFixture.WAIT).getFirst()).offset());
  }

  @Test
  void topicWithoutPartitionsAndNegativeEndAreRefusals() {
    node.partitions = 0;
    node.logEnd = -1;
    try (var hasty =
        QuorumClient.builder(node.address()).timeout(Duration.ofSeconds(3)).connect()) {
      assertThrows(RefusedException.class, () -> hasty.get("t", "k"));
      assertThrows(RefusedException.class, () -> hasty.tail("t", 0, Start.latest()));
    }
  }
}
