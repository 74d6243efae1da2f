import static java.nio.charset.StandardCharsets.UTF_8;

import io.quorum.client.KV;
import io.quorum.client.LockOptions;
import io.quorum.client.QuorumClient;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;

/** Obeys the commands `lock` and `unlock` of the role `kv`, with the released library. */
final class Locker {
  private Locker() {}

  public static void main(String[] args) throws IOException {
    var commands = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    KV.LockFunction<IOException> hold =
        lock -> {
          System.out.println("locked " + lock.token().offset());
          commands.readLine();
        };
    try (var client = QuorumClient.builder(args[0]).connect()) {
      for (String line = commands.readLine(); line != null; line = commands.readLine()) {
        String[] words = line.split(" ", -1);
        var ttl = Duration.ofMillis(Long.parseLong(words[2]));
        client.kv(args[1]).lock(words[1], LockOptions.builder().ttl(ttl).build(), hold);
      }
    }
  }
}
