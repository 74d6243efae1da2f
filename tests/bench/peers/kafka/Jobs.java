import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The verbs of tests/bench/driver/jobs.py, with Kafka's Java client. */
final class Jobs {
  // The default of 16 KiB would take an fsync for each large record.
  private static final int BATCH_BYTES = 524_288;
  // Quorum's libraries have the same limit.
  private static final int POLL_RECORDS = 1000;

  private final ObjectMapper json = new ObjectMapper();
  private final Map<String, Object> cluster;
  private final byte[][] keys;
  private final Map<Integer, List<byte[]>> valuesBySize = new HashMap<>();
  private final Map<String, KafkaProducer<byte[], byte[]>> producers = new HashMap<>();

  Jobs(Map<String, Object> cluster, byte[][] keys) {
    this.cluster = cluster;
    this.keys = keys;
  }

  String work(String line) throws Exception {
    JsonNode order = json.readTree(line);
    String topic = order.get("topic").asText();
    var job = new Job(order.get("count").asInt());
    switch (order.get("verb").asText()) {
      case "send" -> send(topic, order.get("bytes").asInt(), job);
      case "tail", "group" ->
          drain(topic, order.get("group").asText(), order.get("interval").asDouble(), job);
      default -> throw new IllegalArgumentException("no such verb: " + line);
    }
    return job.result();
  }

  private KafkaProducer<byte[], byte[]> newProducer() {
    Map<String, Object> settings = new HashMap<>(cluster);
    settings.put("batch.size", BATCH_BYTES);
    return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
  }

  private void send(String topic, int bytes, Job job) throws Exception {
    var producer = producers.computeIfAbsent(topic, _ -> newProducer());
    List<byte[]> values = valuesBySize.computeIfAbsent(bytes, Job::values);
    var failure = new AtomicReference<Exception>();
    Callback delivered =
        (metadata, error) -> {
          if (error != null) {
            failure.set(error);
          }
        };
    for (int i = 0; i < job.count; i++) {
      byte[] value = values.get(i % values.size());
      var _ =
          producer.send(new ProducerRecord<>(topic, 0, keys[i % keys.length], value), delivered);
    }
    producer.flush();
    if (failure.get() != null) {
      throw failure.get();
    }
    job.add(job.count);
  }

  /** In a group with an interval of 0, each poll waits for its commit. */
  private void drain(String topic, String group, double interval, Job job) {
    Map<String, Object> settings = new HashMap<>(cluster);
    settings.putAll(Map.of("auto.offset.reset", "earliest", "max.poll.records", POLL_RECORDS));
    if (!group.isEmpty()) {
      settings.putAll(Map.of("group.id", group, "group.protocol", "consumer"));
      settings.put("enable.auto.commit", interval > 0);
      settings.put("auto.commit.interval.ms", (int) (interval * 1000));
    }
    var bytes = new ByteArrayDeserializer();
    try (var consumer = new KafkaConsumer<>(settings, bytes, bytes)) {
      if (group.isEmpty()) {
        consumer.assign(List.of(new TopicPartition(topic, 0)));
      } else {
        consumer.subscribe(List.of(topic));
      }
      while (!job.read(consumer.poll(Duration.ofSeconds(1)).count())) {
        if (!group.isEmpty() && interval == 0) {
          consumer.commitSync();
        }
      }
    }
  }
}
