package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.protobuf.ByteString;
import java.util.Random;
import org.apache.kafka.clients.producer.internals.BuiltInPartitioner;
import org.junit.jupiter.api.Test;

class PartitionerTest {
  @Test
  void agreesWithKafka() {
    var random = new Random(1);
    for (int i = 0; i < 10_000; i++) {
      var key = new byte[random.nextInt(40)];
      random.nextBytes(key);
      int partitions = 1 + random.nextInt(10_000);
      assertEquals(
          BuiltInPartitioner.partitionForKey(key, partitions),
          QuorumClient.partitionOf(ByteString.copyFrom(key), partitions));
    }
  }
}
