package examples;

import io.quorum.client.ConflictException;
import io.quorum.client.KV;
import io.quorum.client.WriteOptions;
import java.util.StringJoiner;

/** Gives web/color a default, and then prints the keys below web/ after each change. */
public final class Keys {
  private Keys() {}

  public static void main(String[] args) throws InterruptedException {
    if (args.length != 2) {
      System.err.println("usage: examples.Keys HOST:PORT,... TOPIC");
      System.exit(2);
    }
    try (var client = Clients.connect(args[0])) {
      KV kv = client.kv(args[1]);
      try {
        kv.put("web/color", "blue", WriteOptions.builder().ifAbsent().build());
      } catch (ConflictException present) {
        // The key keeps its value.
      }
      KV.Watch watch = kv.watch("web/");
      while (true) {
        var line = new StringJoiner(" ");
        for (KV.Entry row : watch.take().rows().values()) {
          line.add(row.key().toStringUtf8() + "=" + row.value().toStringUtf8());
        }
        System.out.println(line);
      }
    }
  }
}
