import io.quorum.client.QuorumClient;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;

/**
 * RotatingMember NODE TOPIC TLS_DIR [TOKEN_FILE]: owns a shard and writes to it, until the input
 * ends. It prints the lines of the fault suite's drivers, and "put" for each write.
 */
final class RotatingMember {
  private RotatingMember() {}

  public static void main(String[] words) throws IOException {
    var builder = QuorumClient.builder(words[0]).tlsDir(Path.of(words[2])).tlsServerName("quorum");
    if (words.length > 3) {
      builder.tokenFile(Path.of(words[3]));
    }
    try (var client = builder.timeout(Duration.ofMinutes(3)).connect()) {
      client.lead(
          words[1],
          shard -> {
            System.out.println("own 0 " + shard.token().offset());
            while (!shard.awaitEnd(Duration.ofMillis(100))) {
              System.out.println("put " + shard.put("k", "v").offset());
            }
            System.out.println("end 0 " + shard.token().offset());
          });
      System.in.readAllBytes();
    }
    System.out.println("exit ok");
  }
}
