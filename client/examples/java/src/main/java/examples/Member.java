package examples;

import io.quorum.client.LeadOptions;
import io.quorum.client.Shard;

/** One of several copies that share the partitions of a topic. It signs each one that it gets. */
public final class Member {
  private Member() {}

  public static void main(String[] args) throws InterruptedException {
    if (args.length != 3) {
      System.err.println("usage: examples.Member HOST:PORT,... TOPIC MEMBER");
      System.exit(2);
    }
    try (var client = Clients.connect(args[0])) {
      Runtime.getRuntime().addShutdownHook(new Thread(client::close)); // hands the shards over
      var options = LeadOptions.builder().member(args[2]).noTable(true).build();
      client.lead(args[1], options, shard -> own(shard, args[2])).await();
    }
  }

  private static void own(Shard shard, String member) throws InterruptedException {
    long token = shard.token().offset();
    System.out.println("own " + shard.partition() + " " + token);
    try {
      shard.put("owner", member + " " + token); // refused if this member was replaced meanwhile
      shard.awaitEnd();
    } finally {
      System.out.println("end " + shard.partition() + " " + token);
    }
  }
}
