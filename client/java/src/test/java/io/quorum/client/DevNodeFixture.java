package io.quorum.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;

/** A client of a real node, and a topic name for each test. */
abstract class DevNodeFixture {
  static final Duration WAIT = KeysFixture.WAIT;
  private static final AtomicInteger TOPICS = new AtomicInteger();
  private static Process node;
  static String address;

  QuorumClient client;
  String topic;

  @BeforeAll
  static void startNode() throws IOException {
    node =
        new ProcessBuilder(System.getenv("QUORUMD"), "dev", "--listen-address=127.0.0.1:0")
            .redirectError(ProcessBuilder.Redirect.DISCARD)
            .start();
    address = node.inputReader(UTF_8).readLine().replaceAll(".*address=(\\S+).*", "$1");
  }

  @AfterAll
  static void stopNode() throws InterruptedException {
    node.destroy();
    node.waitFor();
  }

  @BeforeEach
  void connect() {
    client = QuorumClient.builder(address).timeout(WAIT).connect();
    topic = "t" + TOPICS.incrementAndGet();
  }

  @AfterEach
  void close() {
    client.close();
  }
}
