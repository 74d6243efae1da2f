package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;

/** Keys, owners and the prefix partitioner together, on a real node. */
@EnabledIfEnvironmentVariable(named = "QUORUMD", matches = ".+")
class ControlPlaneTest extends DevNodeFixture {
  @Test
  void ownerAndApiLoseNoIncrement() throws Exception {
    create(1, "murmur2");
    Shard shard = own();
    KV kv = client.kv(topic);
    kv.put("n", "0");
    shard.table().sync();
    var api =
        CompletableFuture.runAsync(() ->
            incrementFiftyTimes(() -> {
              ByteString old = kv.get("n").orElseThrow().value();
              kv.put("n", next(old), WriteOptions.builder().ifValue(old).build());
            }));
    incrementFiftyTimes(() -> {
      Optional<ByteString> old = shard.table().get("n");
      shard.compareAndSet("n", old, next(old.orElseThrow()));
    });
    api.get();
    assertEquals("100", kv.get("n").orElseThrow().value().toStringUtf8());
    assertTrue(shard.held());
  }

  @Test
  void busyKeyOfAlsoCausesNoConflict() throws Exception {
    create(1, "murmur2");
    Shard shard = own();
    var done = new AtomicBoolean();
    var busy =
        CompletableFuture.runAsync(() -> {
          do {
            client.kv(topic).put("noise", "x");
          } while (!done.get());
        });
    try {
      shard.compareAndSet("n", Optional.empty(), "0");
      for (int i = 0; i < 50; i++) {
        shard.compareAndSet("n", value("" + i), "" + (i + 1), NewRecord.of("noise", "mine"));
      }
    } finally {
      done.set(true);
    }
    busy.get();
    shard.compareAndDelete("n", value("50"), NewRecord.of("noise", "mine"));
    assertEquals(
        List.of(Optional.empty(), value("mine")),
        List.of(shard.table().get("n"), shard.table().get("noise")));
    shard.compareAndSet("n", Optional.empty(), "");
    shard.compareAndSet("n", value(""), "was empty");
  }

  @Test
  void txnWritesParentAndChildOnlyIfBothAreUnchanged() throws Exception {
    create(1, "prefix");
    Shard shard = own();
    KV kv = client.kv(topic);
    String stale = kv.put("acme/child", "1").version();
    String current = kv.put("acme/child", "2").version();
    var write = Txn.builder().ifAbsent("acme").put("acme", "ready").put("acme/child", "3");
    Txn late = Txn.builder().ifVersion("acme/child", stale).put("acme/child", "0").build();
    assertThrows(ConflictException.class, () -> shard.txn(late));
    assertEquals(value("2"), shard.table().get("acme/child"));
    List<KV.Entry> entries = shard.txn(write.ifVersion("acme/child", current).build());
    assertEquals(List.of(kv.get("acme").get(), kv.get("acme/child").get()), entries);
    assertEquals(value("3"), shard.table().get("acme/child"));
  }

  @Test
  void replacedOwnerIsFenced() throws Exception {
    create(1, "murmur2");
    Shard replaced = own();
    Shard successor = own();
    assertThrows(FencedException.class, () -> replaced.compareAndSet("k", Optional.empty(), "old"));
    successor.compareAndSet("k", Optional.empty(), "new");
    assertEquals(value("new"), client.get(topic, "k").value());
  }

  @Test
  void producerGetAndKvAgreeOnPartitionOfTenant() {
    create(8, "prefix");
    try (Producer producer = client.producer(topic)) {
      for (String key : List.of("acme", "acme/a", "acme/b/status", "acme/c")) {
        assertEquals(QuorumClient.partitionOf("acme", 8), producer.put(key, "1").partition());
        assertEquals(value("1"), client.get(topic, key).value());
        client.kv(topic).put(key, "2");
      }
      KeyState state = client.get(topic, "acme/a");
      producer.compareAndSet(state, "3", NewRecord.of("acme/b/status", "3"));
      assertEquals(value("3"), client.get(topic, "acme/b/status").value());
    }
  }

  private void create(int partitions, String partitioner) {
    var config = new HashMap<>(Map.of("cleanup.policy", "compact", "lead.timeout.ms", "120000"));
    config.put("key.partitioner", partitioner);
    config.put("lead.grace.ms", "300");
    client.createTopic(topic, partitions, config);
  }

  private Shard own() throws Exception {
    var granted = new CompletableFuture<Shard>();
    var options = LeadOptions.builder().member("owner").stopAtFailure(true).build();
    var _ = client.lead(topic, options, granted::complete);
    return granted.get();
  }

  private static void incrementFiftyTimes(Runnable increment) {
    for (int done = 0; done < 50; ) {
      try {
        increment.run();
        done++;
      } catch (ConflictException expected) {
        // The other writer was first.
      }
    }
  }

  private static String next(ByteString number) {
    return Integer.toString(Integer.parseInt(number.toStringUtf8()) + 1);
  }

  private static Optional<ByteString> value(String text) {
    return Optional.of(ByteString.copyFromUtf8(text));
  }
}
