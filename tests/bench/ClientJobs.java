import com.google.gson.JsonObject;
import com.google.protobuf.ByteString;
import io.quorum.client.ConsumeOptions;
import io.quorum.client.KV;
import io.quorum.client.NewRecord;
import io.quorum.client.Producer;
import io.quorum.client.QuorumClient;
import io.quorum.client.QuorumException;
import io.quorum.client.Start;
import io.quorum.client.TailEvent;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntFunction;
import java.util.function.IntUnaryOperator;

/** The verbs of tests/bench/driver/jobs.py, with Quorum's Java library. */
final class ClientJobs {
  private static final long OUTAGE_REST_NANOS = 20_000_000;

  private final QuorumClient client;
  private final Map<String, Producer> producers = new HashMap<>();
  private final Map<String, KV> kvs = new HashMap<>();
  private final Map<Integer, List<ByteString>> valuesBySize = new HashMap<>();

  ClientJobs(QuorumClient client) {
    this.client = client;
  }

  Producer producer(String topic) {
    return producers.computeIfAbsent(topic, client::producer);
  }

  String work(JsonObject order) throws InterruptedException, ExecutionException {
    String topic = order.get("topic").getAsString();
    int callers = order.get("callers").getAsInt();
    int keys = order.get("keys").getAsInt();
    List<ByteString> values =
        valuesBySize.computeIfAbsent(
            order.get("bytes").getAsInt(),
            bytes -> Job.values(bytes).stream().map(ByteString::copyFrom).toList());
    IntFunction<ByteString> key = number -> ClientLoad.KEYS.get(number % keys);
    IntFunction<ByteString> value = number -> values.get(number % values.size());
    KV kv = kvs.computeIfAbsent(topic, client::kv);
    IntUnaryOperator put = number -> one(kv.put(key.apply(number), value.apply(number)));
    IntUnaryOperator get = number -> kv.get(key.apply(number)).isPresent() ? 1 : 0;
    var job = new Job(order.get("count").getAsInt());
    switch (order.get("verb").getAsString()) {
      case "send" -> send(producer(topic), job, key, value);
      case "wait" -> {
        Producer producer = producer(topic);
        job.calls(callers, number -> one(producer.put(key.apply(number), value.apply(number))));
      }
      case "tail" -> tail(topic, job);
      case "group" -> consume(topic, order, job);
      case "table" -> job.calls(callers, number -> tableSize(topic));
      case "list" -> job.calls(callers, number -> kv.list("k").size());
      case "get" -> job.calls(callers, get);
      case "put" -> job.calls(callers, put);
      case "outage" ->
          job.calls(callers, number -> outlast(job, number % 2 == 0 ? put : get, number));
      default -> throw new IllegalArgumentException("no such verb: " + order);
    }
    return job.result();
  }

  private static int one(Object unusedAnswer) {
    return 1;
  }

  private static void send(
      Producer producer, Job job, IntFunction<ByteString> key, IntFunction<ByteString> value) {
    var writer = producer.partition(0);
    for (int number = 0; number < job.count; number++) {
      var _ = writer.send(List.of(NewRecord.of(key.apply(number), value.apply(number))));
    }
    producer.flush();
    job.add(job.count);
  }

  private void tail(String topic, Job job) throws InterruptedException {
    try (var tail = client.tail(topic, 0, Start.earliest())) {
      int entries;
      do {
        entries = 0;
        for (TailEvent event : tail.poll(Duration.ofSeconds(1))) {
          entries += event instanceof TailEvent.Entry ? 1 : 0;
        }
      } while (!job.read(entries));
    }
  }

  private void consume(String topic, JsonObject order, Job job) throws InterruptedException {
    var interval = Duration.ofMillis((long) (order.get("interval").getAsDouble() * 1000));
    var options = ConsumeOptions.builder().untilEnd(true).storeInterval(interval).build();
    String group = order.get("group").getAsString();
    try (var member =
        client.consume(topic, group, options, batch -> job.read(batch.entries().size()))) {
      member.await();
    }
  }

  private int tableSize(String topic) {
    try (var table = client.table(topic, 0)) {
      return table.size();
    }
  }

  private static int outlast(Job job, IntUnaryOperator call, int number) {
    LockSupport.parkNanos(OUTAGE_REST_NANOS);
    long began = System.nanoTime();
    while (true) {
      try {
        int records = call.applyAsInt(number);
        job.longestNanos.accumulateAndGet(System.nanoTime() - began, Math::max);
        return records;
      } catch (QuorumException failure) {
        LockSupport.parkNanos(OUTAGE_REST_NANOS);
      }
    }
  }
}
