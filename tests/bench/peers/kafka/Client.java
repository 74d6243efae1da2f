import java.io.BufferedReader;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Puts load on Kafka through its own producer: Client HOST:PORT,... [failover]
 *
 * <p>Each line of the input is one load: "OUTSTANDING RECORDS RATE WARMUP_SECONDS SECONDS
 * PARTITIONS FLUSH_MESSAGES REPLICA_FETCHERS PRODUCERS", and then settings of the producers as
 * NAME=VALUE. It answers with "begin", "end" and a line of JSON, as quorum_bench does. One process
 * serves all loads, so that its code stays compiled. The values are random, unless the setting
 * events=FILE names a file whose lines are taken in turn.
 *
 * <p>The line "fill RECORDS PARTITIONS", with such settings, writes a backlog into a new topic. The
 * line "create TOPIC" makes a topic of one partition. A line of JSON is a job for {@link Jobs}.
 */
final class Client {
  // The keys and the size of the value are those of tests/bench/workload.h.
  private static final byte[][] KEYS = new byte[10_000][];
  private static final int VALUE_BYTES = 256;
  private static final AtomicInteger NUMBER = new AtomicInteger();
  private static final String FETCHERS = "num.replica.fetchers";
  private static final String FAILOVER_TOPIC = "killed";
  private static final int HEARTBEAT_MS = 2000;
  private static final int PROBE_INTERVAL_MS = 10;
  private static final int PROBE_TIMEOUT_MS = 5000;
  // The last version of Produce that takes a topic's name.
  private static final short PRODUCE_VERSION = 12;

  private final Map<String, Object> cluster;
  private final Admin admin;
  private String topic = "";
  private int topics;
  private int partitions;
  private int fetchers = 1;
  private volatile List<byte[]> events = List.of();

  private Client(String nodes) {
    cluster = Map.of("bootstrap.servers", nodes);
    admin = Admin.create(cluster);
  }

  public static void main(String[] arguments) throws Exception {
    for (int i = 0; i < KEYS.length; i++) {
      KEYS[i] = String.format("k%07d", i).getBytes(StandardCharsets.US_ASCII);
    }
    Client client = new Client(arguments[0]);
    for (int i = 0; i < 600 && client.admin.describeCluster().nodes().get().size() < 3; i++) {
      Thread.sleep(100);
    }
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
    if (arguments.length > 1) {
      client.failover(input);
      return;
    }
    var jobs = new Jobs(client.cluster, KEYS);
    for (String line; (line = input.readLine()) != null; ) {
      if (line.startsWith("{")) {
        System.out.println(jobs.work(line));
        continue;
      }
      String[] words = line.split(" ");
      System.out.println(switch (words[0]) {
        case "fill" -> client.fill(words);
        case "create" -> client.create(words[1]);
        default -> client.measure(words);
      });
    }
  }

  private static byte[] randomValue() {
    var value = ByteBuffer.allocate(VALUE_BYTES);
    while (value.hasRemaining()) {
      value.putLong(ThreadLocalRandom.current().nextLong());
    }
    return value.array();
  }

  private ProducerRecord<byte[], byte[]> nextRecord(int partition) {
    int number = NUMBER.getAndIncrement() & Integer.MAX_VALUE;
    byte[] value = events.isEmpty() ? randomValue() : events.get(number % events.size());
    return new ProducerRecord<>(topic, partition, KEYS[number % KEYS.length], value);
  }

  /** Returns the settings of a producer, and chooses the values. */
  private Map<String, Object> configure(String[] words, int first) throws IOException {
    Map<String, Object> settings = new HashMap<>(cluster);
    for (int i = first; i < words.length; i++) {
      String[] setting = words[i].split("=", 2);
      settings.put(setting[0], setting[1]);
    }
    events = settings.remove("events") instanceof String file
        ? Files.readAllLines(Path.of(file)).stream()
            .map(line -> line.getBytes(StandardCharsets.UTF_8)).toList()
        : List.of();
    return settings;
  }

  private String fill(String[] words) throws Exception {
    newTopic(Integer.parseInt(words[2]));
    var bytes = new ByteArraySerializer();
    List<Future<RecordMetadata>> sent = new ArrayList<>();
    try (var producer = new KafkaProducer<>(configure(words, 3), bytes, bytes)) {
      for (int i = 0; i < Integer.parseInt(words[1]); i++) {
        sent.add(producer.send(nextRecord(i / 100 % partitions)));
        // A new leader may refuse a partition's first batch and accept the second. The first then
        // stays out of order until it expires. So nothing follows it before it has committed.
        if (i % 100 == 0 && i / 100 < partitions) {
          sent.get(i).get();
        }
      }
    }
    for (Future<RecordMetadata> one : sent) {
      one.get();
    }
    return "{\"topic\":\"" + topic + "\"}";
  }

  private String create(String name) throws Exception {
    admin.createTopics(List.of(new NewTopic(name, 1, (short) 3))).all().get();
    return "{}";
  }

  /** The client's part of Peer.failover in tests/bench/driver/clusters.py. */
  private void failover(BufferedReader input) throws Exception {
    TopicPartitionInfo partition = awaitReplicas();
    admin.close();
    List<Socket> followers = new ArrayList<>();
    for (Node node : partition.replicas()) {
      if (node.id() != partition.leader().id()) {
        followers.add(new Socket(node.host(), node.port()));
      }
    }
    // This loads the followers' code for Produce, which they refuse.
    for (Socket follower : followers) {
      probe(follower);
    }
    Thread.sleep(new Random().nextInt(HEARTBEAT_MS));
    System.out.println(partition.leader().id());
    input.readLine();
    for (int i = 0; !probe(followers.get(i % followers.size())); i++) {
      Thread.sleep(PROBE_INTERVAL_MS);
    }
    System.out.println("committed");
  }

  /** Waits until the leader commits with three replicas in sync. */
  private TopicPartitionInfo awaitReplicas() throws Exception {
    // Only the first failover's call succeeds.
    admin.createTopics(List.of(new NewTopic(FAILOVER_TOPIC, 1, (short) 3)));
    for (; ; Thread.sleep(100)) {
      try {
        var partition = admin.describeTopics(List.of(FAILOVER_TOPIC)).allTopicNames().get()
            .get(FAILOVER_TOPIC).partitions().get(0);
        if (partition.isr().size() == 3) {
          try (var leader = new Socket(partition.leader().host(), partition.leader().port())) {
            if (probe(leader)) {
              return partition;
            }
          }
        }
      } catch (ExecutionException error) {
        if (!(error.getCause() instanceof RetriableException)) {
          throw error;
        }
      }
    }
  }

  /**
   * Sends one Produce with acks=all, and says whether it has committed. A KafkaProducer would add
   * its backoffs, and wait for a silent leader until request.timeout.ms.
   */
  private static boolean probe(Socket broker) throws IOException {
    var records = MemoryRecords.withRecords(
        Compression.NONE, new SimpleRecord(System.currentTimeMillis(), KEYS[0], randomValue()));
    var data = new ProduceRequestData().setAcks((short) -1).setTimeoutMs(PROBE_TIMEOUT_MS);
    data.topicData().add(new ProduceRequestData.TopicProduceData().setName(FAILOVER_TOPIC)
        .setPartitionData(
            List.of(new ProduceRequestData.PartitionProduceData().setRecords(records))));
    var header = new RequestHeader(ApiKeys.PRODUCE, PRODUCE_VERSION, "probe", 0);
    ByteBuffer request = new ProduceRequest(data, PRODUCE_VERSION).serializeWithHeader(header);
    broker.getOutputStream().write(ByteBuffer.allocate(Integer.BYTES + request.remaining())
        .putInt(request.remaining()).put(request).array());
    var answers = new DataInputStream(broker.getInputStream());
    var response = ByteBuffer.wrap(answers.readNBytes(answers.readInt()));
    return AbstractResponse.parseResponse(response, header).errorCounts().containsKey(Errors.NONE);
  }

  /** Only one topic exists at a time, because idle partitions slow down each fetch of a replica. */
  private void newTopic(int count) throws Exception {
    if (partitions > 0) {
      admin.deleteTopics(List.of(topic)).all().get();
    }
    topic = "bench" + ++topics;
    partitions = count;
    admin.createTopics(List.of(new NewTopic(topic, count, (short) 3))).all().get();
  }

  private void prepareTopic(int count, String flushMessages) throws Exception {
    if (count != partitions) {
      newTopic(count);
    }
    set(new ConfigResource(ConfigResource.Type.TOPIC, topic), "flush.messages", flushMessages);
  }

  /** A broker refuses to more than double or halve its threads, so each step waits for all. */
  private void setFetchers(int count) throws Exception {
    while (fetchers != count) {
      fetchers = Math.max((fetchers + 1) / 2, Math.min(count, 2 * fetchers));
      String value = Integer.toString(fetchers);
      set(new ConfigResource(ConfigResource.Type.BROKER, ""), FETCHERS, value);
      for (String id : List.of("1", "2", "3")) {
        var broker = new ConfigResource(ConfigResource.Type.BROKER, id);
        while (!admin.describeConfigs(List.of(broker)).all().get().get(broker).get(FETCHERS).value()
            .equals(value)) {
          Thread.sleep(20);
        }
      }
    }
  }

  private void set(ConfigResource resource, String name, String value) throws Exception {
    var change = new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
    for (int attempt = 1; ; attempt++) {
      try {
        admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
        return;
      } catch (ExecutionException error) {
        // A broker may not know the new topic yet.
        if (!(error.getCause() instanceof RetriableException) || attempt == 600) {
          throw error;
        }
        Thread.sleep(100);
      }
    }
  }

  private String measure(String[] words) throws Exception {
    Loop.Load load = new Loop.Load(
        Integer.parseInt(words[0]), Integer.parseInt(words[1]), Integer.parseInt(words[2]),
        (long) (Double.parseDouble(words[3]) * 1e9), (long) (Double.parseDouble(words[4]) * 1e9));
    prepareTopic(Integer.parseInt(words[5]), words[6]);
    setFetchers(Integer.parseInt(words[7]));
    Map<String, Object> settings = configure(words, 9);
    var bytes = new ByteArraySerializer();
    List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
    for (int i = Integer.parseInt(words[8]); i > 0; i--) {
      producers.add(new KafkaProducer<>(settings, bytes, bytes));
    }
    IntFunction<KafkaProducer<byte[], byte[]>> producerOf =
        partition -> producers.get(partition % producers.size());
    // The first record of a partition waits for its replicas, and for the id of the producer.
    List<Future<RecordMetadata>> first = new ArrayList<>();
    for (int i = 0; i < partitions; i++) {
      first.add(producerOf.apply(i).send(nextRecord(i)));
    }
    for (Future<RecordMetadata> sent : first) {
      sent.get();
    }
    // The partition of each writer that has no open call.
    Queue<Integer> idle = new ConcurrentLinkedQueue<>();
    for (int i = 0; i < load.outstanding(); i++) {
      idle.add(i % partitions);
    }
    Loop.Call call = done -> {
      int partition = idle.remove();
      send(producerOf.apply(partition), partition, load.records(), error -> {
        idle.add(partition);
        done.accept(error);
      });
    };
    String result =
        new Loop(System::nanoTime, LockSupport::parkNanos, load, call).run(System.out::println);
    producers.forEach(KafkaProducer::close);
    return result;
  }

  private void send(
      KafkaProducer<byte[], byte[]> producer, int partition, int records,
      Consumer<Exception> done) {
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
      var _ = producer.send(nextRecord(partition), callback);
    }
  }
}
