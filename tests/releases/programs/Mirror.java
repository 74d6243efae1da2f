import io.quorum.client.QuorumClient;
import io.quorum.client.Start;
import io.quorum.client.Tail;
import io.quorum.client.TailEvent;
import java.time.Duration;

/** A user's program. It does the same as mirror.py. */
final class Mirror {
  private int savedRows;
  private Start savedStart = Start.earliest();

  /** Returns the number of rows, or -1 after the crash. */
  private int copy(QuorumClient client, int crashAt) throws InterruptedException {
    int rows = savedRows;
    int snapshot = -1;
    try (Tail tail = client.tail("orders", 0, savedStart)) {
      for (int seen = 0; seen < crashAt; ) {
        for (TailEvent event : tail.poll(Duration.ofSeconds(5))) {
          seen++;
          if (event instanceof TailEvent.Reset reset && reset.snapshot()) {
            snapshot = 0;
          } else if (event instanceof TailEvent.SnapshotEnd) {
            rows = snapshot;
            snapshot = -1;
          } else if (event instanceof TailEvent.Entry entry) {
            if (entry.value().toStringUtf8().equals("end")) {
              return rows;
            } else if (snapshot < 0) {
              rows++;
            } else {
              snapshot++;
            }
          }
        }
        if (tail.position().isPresent()) {
          savedRows = rows;
          savedStart = Start.from(tail.position().get());
        }
      }
    }
    return -1;
  }

  public static void main(String[] args) throws InterruptedException {
    try (var client = QuorumClient.builder(args[0]).connect()) {
      var mirror = new Mirror();
      if (mirror.copy(client, 1000) >= 0) {
        throw new IllegalStateException("the first run has reached the end before its crash");
      }
      System.out.println(mirror.copy(client, Integer.MAX_VALUE));
    }
  }
}
