import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.quorum.client.Committed;
import io.quorum.client.NewRecord;
import io.quorum.client.Producer;
import io.quorum.client.QuorumClient;
import io.quorum.client.QuorumException;
import io.quorum.client.Writer;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;

/**
 * The Java library in ./dev bench: ClientLoad HOST:PORT,... [VALUE_BYTES]
 *
 * <p>It serves loads as client_load/main.go does, and measures them with the loop of Kafka's
 * client. One process serves all loads and jobs, so that its code stays compiled.
 */
final class ClientLoad {
  // The keys are those of workload.h.
  static final List<ByteString> KEYS =
      IntStream.range(0, 10_000)
          .mapToObj(n -> ByteString.copyFromUtf8("k%07d".formatted(n)))
          .toList();

  private final AtomicInteger number = new AtomicInteger();
  private final int valueBytes;

  private ClientLoad(int valueBytes) {
    this.valueBytes = valueBytes;
  }

  private ByteString randomValue() {
    var bytes = ByteBuffer.allocate(valueBytes + Long.BYTES);
    while (bytes.position() < valueBytes) {
      bytes.putLong(ThreadLocalRandom.current().nextLong());
    }
    return UnsafeByteOperations.unsafeWrap(bytes.array(), 0, valueBytes);
  }

  /** On a busy machine, loading gRPC's classes can take up the first attempt's time. */
  private static QuorumClient connect(String nodes) {
    var builder = QuorumClient.builder(nodes).direct(!nodes.contains(","));
    try {
      return builder.connect();
    } catch (QuorumException first) {
      return builder.connect();
    }
  }

  public static void main(String[] words) throws Exception {
    var load = new ClientLoad(words.length > 1 ? Integer.parseInt(words[1]) : 256);
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
    try (var client = connect(words[0])) {
      var jobs = new ClientJobs(client);
      for (String line; (line = input.readLine()) != null; ) {
        JsonObject order = JsonParser.parseString(line).getAsJsonObject();
        System.out.println(
            order.has("verb")
                ? jobs.work(order)
                : load.measure(jobs.producer(order.get("topic").getAsString()), order));
      }
    }
  }

  private String measure(Producer producer, JsonObject order) {
    var load =
        new Loop.Load(
            order.get("outstanding").getAsInt(),
            order.get("records").getAsInt(),
            order.get("rate").getAsInt(),
            (long) (order.get("warmup").getAsDouble() * 1e9),
            (long) (order.get("length").getAsDouble() * 1e9));
    // The partition of each caller that has no open call.
    Queue<Writer> idle = new ConcurrentLinkedQueue<>();
    for (int i = 0; i < load.outstanding(); i++) {
      idle.add(producer.partition(i % order.get("partitions").getAsInt()));
    }
    Loop.Call call =
        done -> {
          Writer writer = idle.remove();
          var _ =
              send(writer, load.records())
                  .whenComplete(
                      (nothing, error) -> {
                        idle.add(writer);
                        done.accept(error == null ? null : new IOException(error));
                      });
        };
    return new Loop(System::nanoTime, LockSupport::parkNanos, load, call).run(System.out::println);
  }

  private CompletableFuture<Void> send(Writer writer, int records) {
    List<CompletableFuture<Committed>> sent = new ArrayList<>(records);
    for (int i = 0; i < records; i++) {
      ByteString key = KEYS.get(Math.floorMod(number.getAndIncrement(), KEYS.size()));
      sent.add(writer.send(List.of(NewRecord.of(key, randomValue()))));
    }
    return CompletableFuture.allOf(sent.toArray(CompletableFuture<?>[]::new));
  }
}
