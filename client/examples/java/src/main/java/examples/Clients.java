package examples;

import io.quorum.client.QuorumClient;
import java.nio.file.Path;
import java.util.Optional;

/** Connects the examples, with the variables that all languages use for a secured cluster. */
final class Clients {
  private Clients() {}

  static QuorumClient connect(String nodes) {
    var builder = QuorumClient.builder(nodes);
    variable("QUORUM_TLS_DIR").map(Path::of).ifPresent(builder::tlsDir);
    variable("QUORUM_TLS_SERVER_NAME").ifPresent(builder::tlsServerName);
    variable("QUORUM_TOKEN_FILE").map(Path::of).ifPresent(builder::tokenFile);
    return builder.connect();
  }

  private static Optional<String> variable(String name) {
    return Optional.ofNullable(System.getenv(name)).filter(value -> !value.isEmpty());
  }
}
