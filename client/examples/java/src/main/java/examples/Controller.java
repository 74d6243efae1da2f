package examples;

import io.quorum.client.Member;
import io.quorum.client.QuorumClient;
import io.quorum.client.QuorumException;
import io.quorum.client.Shard;
import io.quorum.client.Start;
import io.quorum.client.Tail;
import io.quorum.client.TailEvent;
import io.quorum.client.TailOptions;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** A controller that decides on which node each shard lives, and stores each decision once. */
public final class Controller {
  private static final int PARTITION = 0;

  private Controller() {}

  public static void main(String[] args) throws InterruptedException {
    if (args.length != 3 || !args[2].matches("\\d{1,9}")) {
      System.err.println("usage: controller HOST:PORT,... TOPIC SHARDS");
      System.exit(2);
    }
    try (var client = Clients.connect(args[0])) {
      var member = new CompletableFuture<Member>();
      member.complete(
          client.lead(
              args[1],
              owned -> {
                if (owned.partition() == PARTITION) {
                  control(client, args[1], owned, Integer.parseInt(args[2]));
                  member.join().close();
                }
              }));
      member.join().await();
    }
  }

  /** The log refuses all writes of predecessors by now, and the table has their decisions. */
  private static void control(QuorumClient client, String topic, Shard owned, int shards)
      throws InterruptedException {
    try {
      owned.put("controller", "java");
      checkNotTrimmed(client, topic);
      int known = owned.table().size() - 1;
      System.out.println("in charge, knows " + known + " decisions");
      for (int shard = 0; shard < shards; shard++) {
        if (owned.table().get("shard-" + shard).isEmpty()) {
          owned.put("shard-" + shard, "node-" + shard % 3);
        }
      }
      System.out.println("decided " + (owned.table().size() - 1 - known));
    } catch (QuorumException e) {
      // After its own exception, the library would compete for the partition again.
      throw new IllegalStateException("no longer in charge: " + e.getMessage(), e);
    }
  }

  /** The table of a trimmed log lacks decisions. A snapshot of a compacted one has them all. */
  private static void checkNotTrimmed(QuorumClient client, String topic)
      throws InterruptedException {
    var options = TailOptions.builder().resets(true).build();
    try (Tail tail = client.tail(topic, PARTITION, Start.from(0), options)) {
      if (tail.poll(Duration.ofDays(1)).getFirst() instanceof TailEvent.Reset reset
          && !reset.snapshot()) {
        throw new IllegalStateException("the log no longer has offset 0, so decisions are lost");
      }
    }
  }
}
