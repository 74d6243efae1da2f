import io.quorum.client.QuorumClient;
import io.quorum.client.Start;
import io.quorum.client.Tail;
import io.quorum.client.TailEvent;
import java.time.Duration;

/** A user's pipeline. It does the same as relay.py. */
final class Relay {
  public static void main(String[] args) throws InterruptedException {
    try (var client = QuorumClient.builder(args[0]).connect()) {
      Start saved = Start.earliest();
      while (true) {
        try (Tail tail = client.tail("orders", 0, saved)) {
          int handled = 0;
          while (handled < 1000) {
            for (TailEvent event : tail.poll(Duration.ofSeconds(5))) {
              if (event instanceof TailEvent.Entry entry) {
                String word = entry.value().toStringUtf8().split(" ", 2)[0];
                if (word.equals("end")) {
                  return;
                }
                System.out.println(word);
                handled++;
              }
            }
            if (handled > 0) {
              saved = Start.from(tail.position().orElseThrow());
            }
          }
        }
      }
    }
  }
}
