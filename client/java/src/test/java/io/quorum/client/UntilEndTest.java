package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.grpc.Status;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** A consumer with untilEnd in an outage of both its topics. */
class UntilEndTest {
  @Test
  void missingEndLimitsWaitForUnownedPartitions() throws Exception {
    try (var node = new ScriptedNode();
        var client =
            QuorumClient.builder(node.address()).timeout(Duration.ofSeconds(5)).connect()) {
      node.leaderless = true;
      var options = ConsumeOptions.builder().member("m").untilEnd(true).build();
      Member member = client.consume("t", "group", options, batch -> {});
      var error = assertThrows(QuorumException.class, member::await);
      assertEquals(Status.Code.UNAVAILABLE, error.code());
    }
  }
}
