import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Puts load on Kafka through its own producer: Client HOST:PORT,...
 *
 * <p>Each line of the input is one load: "OUTSTANDING RECORDS RATE WARMUP_SECONDS SECONDS", and
 * then settings of the producer as NAME=VALUE. It answers with "begin", "end" and a line of JSON,
 * as quorum_bench does. One process serves all loads, so that its code stays compiled.
 */
final class Client {
  private static final String TOPIC = "bench";
  // The keys and the size of the value are those of tests/bench/workload.h.
  private static final byte[][] KEYS = new byte[10_000][];
  private static final byte[] VALUE = new byte[256];
  private static final AtomicInteger NUMBER = new AtomicInteger();

  public static void main(String[] arguments) throws Exception {
    for (int i = 0; i < KEYS.length; i++) {
      KEYS[i] = String.format("k%07d", i).getBytes(StandardCharsets.US_ASCII);
    }
    new Random(1).nextBytes(VALUE);
    Map<String, Object> cluster = Map.of("bootstrap.servers", arguments[0]);
    createTopic(cluster);
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
    for (String line; (line = input.readLine()) != null; ) {
      System.out.println(measure(cluster, line.split(" ")));
    }
  }

  private static void createTopic(Map<String, Object> cluster) throws Exception {
    try (Admin admin = Admin.create(cluster)) {
      for (int i = 0; i < 600 && admin.describeCluster().nodes().get().size() < 3; i++) {
        Thread.sleep(100);
      }
      admin.createTopics(List.of(new NewTopic(TOPIC, 1, (short) 3))).all().get();
    }
  }

  private static String measure(Map<String, Object> cluster, String[] words) throws Exception {
    Loop.Load load = new Loop.Load(
        Integer.parseInt(words[0]), Integer.parseInt(words[1]), Integer.parseInt(words[2]),
        (long) (Double.parseDouble(words[3]) * 1e9), (long) (Double.parseDouble(words[4]) * 1e9));
    Map<String, Object> settings = new HashMap<>(cluster);
    for (int i = 5; i < words.length; i++) {
      String[] setting = words[i].split("=", 2);
      settings.put(setting[0], setting[1]);
    }
    var bytes = new ByteArraySerializer();
    try (var producer = new KafkaProducer<>(settings, bytes, bytes)) {
      // The first record waits for the metadata and the id of the producer.
      producer.send(new ProducerRecord<>(TOPIC, 0, KEYS[0], VALUE)).get();
      Loop.Call call = done -> send(producer, load.records(), done);
      return new Loop(System::nanoTime, LockSupport::parkNanos, load, call)
          .run(System.out::println);
    }
  }

  private static void send(
      KafkaProducer<byte[], byte[]> producer, int records, Consumer<Exception> done) {
    Callback callback = new Callback() {
      private final AtomicInteger left = new AtomicInteger(records);
      private volatile Exception failure;

      @Override
      public void onCompletion(RecordMetadata metadata, Exception error) {
        if (error != null) {
          failure = error;
        }
        if (left.decrementAndGet() == 0) {
          done.accept(failure);
        }
      }
    };
    for (int i = 0; i < records; i++) {
      byte[] key = KEYS[Math.floorMod(NUMBER.getAndIncrement(), KEYS.length)];
      producer.send(new ProducerRecord<>(TOPIC, 0, key, VALUE), callback);
    }
  }
}
