package io.quorum.client;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;

/** A client of two scripted nodes. */
abstract class KeysFixture {
  static final Duration WAIT = Duration.ofMinutes(5);

  final ScriptedKeys keys = new ScriptedKeys();
  List<ScriptedNode> nodes;
  QuorumClient client;
  KV kv;

  @BeforeEach
  void connect() throws IOException {
    nodes = List.of(new ScriptedNode(1, keys), new ScriptedNode(2, keys));
    String bootstrap = nodes.get(0).address() + "," + nodes.get(1).address();
    client = QuorumClient.builder(bootstrap).timeout(WAIT).tableBytesMax(10_000).connect();
    kv = client.kv("t");
  }

  @AfterEach
  void close() {
    client.close();
    nodes.forEach(ScriptedNode::close);
  }
}
