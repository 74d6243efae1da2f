package io.quorum.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.quorum.v1.AdminServiceGrpc;
import io.quorum.v1.TrimTopicRequest;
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

  /** Deletes the records of the topic's partition 0 below an offset. */
  void trim(long offset) {
    var trim = TrimTopicRequest.newBuilder();
    trim.addTopicsBuilder()
        .setTopic(topic)
        .addPartitionsBuilder()
        .setPartition(0)
        .setBeforeOffset(offset);
    AdminServiceGrpc.newBlockingStub(client.channel()).trimTopic(trim.build());
  }

  /** Writes a key until the topic's only partition begins with a snapshot. */
  void fillUntilCompacted(String key) throws InterruptedException {
    Producer producer = client.producer(topic);
    var options = TailOptions.builder().resets(true).build();
    for (boolean compacted = false; !compacted; ) {
      producer.put(key, "x".repeat(5000));
      try (Tail tail = client.tail(topic, 0, Start.earliest(), options)) {
        compacted = tail.poll(WAIT).get(0) instanceof TailEvent.Reset;
      }
    }
  }
}
