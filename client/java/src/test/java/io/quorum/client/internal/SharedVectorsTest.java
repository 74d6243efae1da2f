package io.quorum.client.internal;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.rpc.ErrorInfo;
import io.grpc.Status;
import io.quorum.v1.CreateTopicRequest;
import io.quorum.v1.ErrorReason;
import io.quorum.v1.TopicDescription;
import java.io.IOException;
import java.net.URLDecoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The cases in tests/vectors, which all libraries share. Maven runs tests in client/java. */
class SharedVectorsTest {
  @Test
  void prefixPartitionerHashesFirstComponent() throws IOException {
    var topic = TopicDescription.newBuilder().putConfig("key.partitioner", "prefix").build();
    var whole = TopicDescription.newBuilder().putConfig("key.partitioner", "murmur2").build();
    for (List<String> row : rows("prefix_partitioner.txt")) {
      ByteString key = decode(row.get(0));
      assertEquals(row.get(2), "" + Partitioner.partitionIn(topic, key, 64), row.toString());
      assertEquals(row.get(3), "" + Partitioner.partitionIn(topic, key, 1000), row.toString());
      assertEquals(row.get(3), "" + Partitioner.partitionOf(decode(row.get(1)), 1000));
      assertEquals(Partitioner.partitionOf(key, 1000), Partitioner.partitionIn(whole, key, 1000));
    }
  }

  @Test
  void everyReasonHasVerdict() throws IOException {
    var reasons = rows("retry_verdicts.txt").stream().map(row -> row.get(0)).toList();
    for (ErrorReason reason : ErrorReason.values()) {
      if (reason != ErrorReason.UNRECOGNIZED && reason.getNumber() != 0) {
        assertTrue(reasons.contains(reason.name().replace("ERROR_REASON_", "")), reason.name());
      }
    }
  }

  /**
   * The library's only change of a topic creates one, which is safe to repeat. So the verdict for a
   * change only decides whether a failure that is retried leaves the outcome in doubt.
   */
  @Test
  void retriesFollowVerdicts() throws IOException {
    var loop = new EventLoop(error -> {});
    var cluster = new Cluster(loop, List.of(), true, new Credentials(false, null, null, null));
    var create = Requests.createTopic(cluster, CreateTopicRequest.getDefaultInstance());
    for (List<String> row : rows("retry_verdicts.txt")) {
      if (row.get(2).equals("own")) {
        continue;
      }
      var status = com.google.rpc.Status.newBuilder();
      status.setCode(Status.Code.valueOf(row.get(1)).value());
      if (!row.get(0).equals("-")) {
        var info = ErrorInfo.newBuilder().setDomain("quorum.v1").setReason(row.get(0));
        status.addDetails(Any.pack(info.build()));
      }
      Failure failure = Failure.of(status.build());
      boolean retried = new Retry(cluster).schedule(failure, () -> {});
      assertEquals(row.get(2).equals("retry"), retried, row.toString());
      if (retried) {
        assertEquals(row.get(3).equals("fail"), create.isInDoubtAfter(failure), row.toString());
      }
    }
  }

  private static List<List<String>> rows(String name) throws IOException {
    List<List<String>> rows =
        Files.readAllLines(Path.of("../../tests/vectors", name)).stream()
            .filter(line -> !line.isBlank() && !line.startsWith("#"))
            .map(line -> List.of(line.trim().split(" +", -1)))
            .toList();
    assertFalse(rows.isEmpty());
    return rows;
  }

  private static ByteString decode(String text) {
    return ByteString.copyFrom(URLDecoder.decode(text.replace("+", "%2B"), ISO_8859_1), ISO_8859_1);
  }
}
