import io.quorum.client.Batch;
import io.quorum.client.ConsumeOptions;
import io.quorum.client.QuorumClient;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;

/**
 * The Java reader in the run {@code streams} of ./dev bench: BacklogLoad HOST:PORT,...
 *
 * <p>For each line "TOPIC GROUP INTERVAL_MS", it reads the topic to its end, and answers as
 * backlog_load.go does. One process serves all lines, so that its code stays compiled.
 */
final class BacklogLoad {
  private long records;
  private long firstRecords;
  private long first;
  private long last;

  public static void main(String[] arguments) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
    try (var client = QuorumClient.builder(arguments[0]).connect()) {
      for (String line; (line = input.readLine()) != null; ) {
        String[] words = line.split(" ", -1);
        var options = ConsumeOptions.builder().untilEnd(true);
        var interval = Duration.ofMillis(Long.parseLong(words[2]));
        if (!interval.isZero()) {
          // This file must also compile with the library of --against, which may lack the method.
          options.getClass().getMethod("storeInterval", Duration.class).invoke(options, interval);
        }
        var load = new BacklogLoad();
        try (var member = client.consume(words[0], words[1], options.build(), load::count)) {
          member.await();
        }
        System.out.println(load.result());
      }
    }
  }

  private synchronized void count(Batch batch) {
    last = System.nanoTime();
    if (records == 0) {
      first = last;
      firstRecords = batch.entries().size();
    }
    records += batch.entries().size();
  }

  private synchronized String result() {
    long rate = (records - firstRecords) * 1_000_000_000L / (last - first);
    return "{\"records\":" + records + ",\"records_per_second\":" + rate + "}";
  }
}
