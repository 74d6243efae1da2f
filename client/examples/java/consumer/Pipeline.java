import com.google.gson.Gson;
import com.google.protobuf.ByteString;
import io.quorum.client.NewRecord;
import io.quorum.client.Position;
import io.quorum.client.Producer;
import io.quorum.client.QuorumClient;
import io.quorum.client.RefusedException;
import io.quorum.client.Shard;
import io.quorum.client.Start;
import io.quorum.client.Tail;
import io.quorum.client.TailEvent;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/**
 * Writes each record of its input to its output exactly once, in upper case. Its copies share the
 * partitions, of which both topics must have the same number. docs/consume.md has the rules.
 *
 * <p>usage: Pipeline HOST:PORT,... INPUT OUTPUT
 */
public class Pipeline {
  // No result may have this key.
  private static final String POSITION_KEY = "_position";
  private static final Gson JSON = new Gson();

  public static void main(String[] args) throws InterruptedException {
    if (args.length != 3) {
      System.err.println("usage: Pipeline HOST:PORT,... INPUT OUTPUT");
      System.exit(2);
    }
    try (var client = QuorumClient.builder(args[0]).connect()) {
      Runtime.getRuntime().addShutdownHook(new Thread(client::close));
      exitUnlessCountsMatch(client, args[1], args[2]);
      Runnable check =
          () -> {
            try {
              exitUnlessCountsMatch(client, args[1], args[2]);
            } catch (RefusedException outage) {
              System.err.println("cannot compare the topics now: " + outage.getMessage());
            }
          };
      var timer = Executors.newSingleThreadScheduledExecutor(Thread.ofVirtual().factory());
      var _ = timer.scheduleWithFixedDelay(check, 5, 5, TimeUnit.SECONDS);
      client.lead(args[2], shard -> copy(client, args[1], shard)).await();
    }
  }

  /** Only the output's partitions get owners, so nobody would read further ones of the input. */
  static void exitUnlessCountsMatch(QuorumClient client, String input, String output) {
    int inputs = partitions(client, input);
    int outputs = partitions(client, output);
    if (inputs != outputs) {
      System.err.printf(
          "%s has %d partitions, but %s has %d; give both the same number%n",
          input, inputs, output, outputs);
      System.exit(1);
    }
  }

  static int partitions(QuorumClient client, String topic) {
    try (Producer producer = client.producer(topic)) {
      return producer.partitions();
    }
  }

  static void copy(QuorumClient client, String input, Shard shard) throws InterruptedException {
    Optional<Position> stored =
        shard.table().get(POSITION_KEY).map(v -> JSON.fromJson(v.toStringUtf8(), Position.class));
    Start start = stored.map(Start::from).orElse(Start.earliest());
    try (Tail tail = client.tail(input, shard.partition(), start)) {
      while (!shard.ended()) {
        for (TailEvent event : tail.poll(Duration.ofMillis(200))) {
          if (event instanceof TailEvent.Entry entry) {
            send(shard, entry, tail.position().orElseThrow(Pipeline::compacted));
          }
        }
      }
    }
  }

  static IllegalStateException compacted() {
    return new IllegalStateException("the input is compacted, so its records have no positions");
  }

  static void send(Shard shard, TailEvent.Entry entry, Position polled) {
    // The tail knows the epoch only for the position behind all polled records.
    long next = entry.offset() + 1;
    Position position = next == polled.offset() ? polled : new Position(next, 0, polled.topicId());
    ByteString value = entry.value();
    if (value != null) {
      value = ByteString.copyFromUtf8(value.toStringUtf8().toUpperCase(Locale.ROOT));
    }
    // One append: the log gets both records or neither. If it fails, the shard ends.
    var result = new NewRecord(entry.key(), value, List.of(), null);
    var _ = shard.send(List.of(result, NewRecord.of(POSITION_KEY, JSON.toJson(position))));
  }
}
