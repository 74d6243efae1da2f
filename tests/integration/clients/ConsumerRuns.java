import com.google.gson.Gson;
import io.quorum.client.Batch;
import io.quorum.client.ConsumeOptions;
import io.quorum.client.QuorumClient;
import io.quorum.client.QuorumException;
import io.quorum.client.Shard;
import io.quorum.client.TailEvent;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * The members of java_client_test.py. It answers each line of its input with one that begins with
 * "done". The lines are "run INPUT GROUP", "follow INPUT GROUP" and "lead TOPIC".
 */
public class ConsumerRuns {
  public static void main(String[] args) throws IOException, InterruptedException {
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    try (var client = QuorumClient.builder(args[0]).connect()) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        System.out.println("done " + new Gson().toJson(obey(client, line.split(" ", -1))));
      }
    }
  }

  /** Returns the handled values, and the error. */
  private static List<?> obey(QuorumClient client, String[] words) throws InterruptedException {
    var values = new CopyOnWriteArrayList<String>();
    var options = ConsumeOptions.builder().untilEnd(words[0].equals("run")).build();
    try {
      var member =
          words[0].equals("lead")
              ? client.lead(words[1], Shard::awaitEnd)
              : client.consume(words[1], words[2], options, batch -> handle(batch, values));
      if (options.untilEnd()) {
        member.await();
      }
      return List.of(values, "");
    } catch (QuorumException e) {
      return List.of(values, "" + e.getMessage());
    }
  }

  private static void handle(Batch batch, List<String> values) throws InterruptedException {
    for (TailEvent.Entry entry : batch.entries()) {
      String value = entry.value() == null ? "deleted" : entry.value().toStringUtf8().trim();
      if (value.equals("bad")) {
        throw new IllegalStateException("the record is bad");
      } else if (value.equals("hang")) {
        var _ = batch.awaitLoss(Duration.ofDays(1));
      } else if (value.equals("nap")) {
        Thread.sleep(100);
      }
      values.add(value);
    }
  }
}
