package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.GetKeyResponse;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The name {@code pods} has the addresses 127.0.0.1 to 127.0.0.3. */
class BadPodTest {
  // A client begins with a random address, so it may be lucky once.
  private static final int CLIENTS = 8;

  private final ScriptedKeys keys = new ScriptedKeys();

  @Test
  void podsWithoutControllerGetNoCall() throws Exception {
    try (var good = new ScriptedNode(1, keys);
        var second = new ScriptedNode(2, keys, "127.0.0.2", good.port());
        var third = new ScriptedNode(3, keys, "127.0.0.3", good.port())) {
      good.knowsController = true;
      for (int i = 0; i < CLIENTS; i++) {
        assertEquals(1, nodeOfFirstCall(QuorumClient.builder("pods:" + good.port())));
      }
      assertNotEquals(0, second.connections.get() + third.connections.get());
    }
  }

  @Test
  void silentPodsAreNotAwaited() throws Exception {
    try (var first = new ScriptedNode(1, keys);
        var second = new ScriptedNode(2, keys, "127.0.0.2", first.port());
        var third = new ScriptedNode(3, keys, "127.0.0.3", first.port())) {
      List<ScriptedNode> pods = List.of(first, second, third);
      pods.forEach(ScriptedNode::ignoreProbes);
      var builder = QuorumClient.builder("pods:" + first.port()).timeout(KeysFixture.WAIT);
      var connecting = ScriptedKeys.start(builder::connect);
      while (pods.stream().anyMatch(pod -> pod.ignored.isEmpty())) {
        Thread.sleep(10);
      }
      // The client has asked all three before it has given up on any.
      for (ScriptedNode pod : pods) {
        assertFalse(pod.ignored.element().isCancelled());
      }
      connecting.cancel(true);
    }
  }

  @Test
  void clusterWithoutControllerIsStillUsed() throws Exception {
    try (var only = new ScriptedNode(1, keys)) {
      assertEquals(1, nodeOfFirstCall(QuorumClient.builder("pods:" + only.port())));
    }
  }

  @Test
  void directClientAddsNoAddress() throws Exception {
    try (var first = new ScriptedNode(1, keys);
        var second = new ScriptedNode(2, keys, "127.0.0.2", first.port());
        var third = new ScriptedNode(3, keys, "127.0.0.3", first.port())) {
      var _ = nodeOfFirstCall(QuorumClient.builder("pods:" + first.port()).direct(true));
      assertEquals(1, first.connections.get() + second.connections.get() + third.connections.get());
    }
  }

  private int nodeOfFirstCall(QuorumClient.Builder builder) throws Exception {
    try (var client = builder.timeout(KeysFixture.WAIT).connect()) {
      var call = ScriptedKeys.start(() -> client.keys().get(GetKeyRequest.getDefaultInstance()));
      var asked = keys.gets.take();
      asked.reply(GetKeyResponse.getDefaultInstance());
      call.get();
      return asked.node();
    }
  }
}
