package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Each bad value must throw an exception that names its option, before any call. */
@SuppressWarnings("NullAway")
class OptionsTest {
  @TempDir Path folder;
  private ScriptedNode node;

  @BeforeEach
  void start() throws IOException {
    node = new ScriptedNode();
  }

  @AfterEach
  void nothingWasSent() {
    node.close();
    assertEquals(0, node.connections.get());
  }

  @Test
  void bootstrap() {
    for (String bad :
        List.of(
            "",
            " , ",
            "a",
            "a:0",
            "a:65536",
            "a:b",
            ":1",
            "::1:1",
            "a b:1",
            "http://a:1",
            "a.".repeat(9999) + "a:1")) {
      rejects("bootstrap", () -> QuorumClient.builder(bad));
    }
    rejects("\"b\"", () -> QuorumClient.builder("a:1,b"));
    rejectsNull("bootstrap", () -> QuorumClient.builder(null));
    QuorumClient.builder("dns:///a.example:1, [::1]:7101,");
  }

  @Test
  void limits() {
    rejects("timeout", () -> builder().timeout(Duration.ZERO));
    rejects("timeout", () -> builder().timeout(Duration.ofSeconds(Long.MIN_VALUE)));
    rejectsNull("timeout", () -> builder().timeout(null));
    rejects("tableBytesMax", () -> builder().tableBytesMax(0));
    rejects("batchBytes", () -> builder().batchBytes(0));
    rejects("batchBytes", () -> builder().batchBytes((4 << 20) + 1));
  }

  @Test
  void keysAndLocks() {
    rejects("ttl", () -> WriteOptions.builder().ttl(Duration.ofMillis(999)));
    rejects("ttl", () -> LockOptions.builder().ttl(Duration.ofHours(25)));
    rejects("holder", () -> LockOptions.builder().holder("a b"));
    rejects("version", () -> WriteOptions.builder().ifVersion("v".repeat(256)));
    rejects("ifValue", () -> WriteOptions.builder().ifValue(""));
    rejects("ifValue", () -> Txn.builder().ifValue("k", ""));
    rejects("one condition", () -> WriteOptions.builder().ifAbsent().ifValue("v"));
    rejects("key", () -> Txn.builder().put("", "v"));
    rejects("put or delete", () -> Txn.builder().ifAbsent("k").build());
    rejectsNull("value", () -> Txn.builder().put("k", null));
  }

  @Test
  void tlsDir() throws IOException {
    rejectsNull("tlsDir", () -> builder().tlsDir(null));
    rejects("tlsDir", () -> builder().tlsDir(Path.of("")));
    rejects("tlsDir", () -> builder().tlsDir(folder.resolve("missing")).connect());
    rejects("tlsDir", () -> builder().tlsDir(folder).connect());
    Files.writeString(folder.resolve("ca.crt"), "no certificate");
    rejects("ca.crt", () -> builder().tlsDir(folder).connect());
    Files.delete(folder.resolve("ca.crt"));
    Files.writeString(folder.resolve("tls.crt"), "");
    rejects("tls.key", () -> builder().tlsDir(folder).connect());
    Files.createDirectory(folder.resolve("tls.key"));
    rejects("tls.key", () -> builder().tlsDir(folder).connect());
  }

  @Test
  void tlsServerName() {
    rejectsNull("tlsServerName", () -> builder().tlsServerName(null));
    rejects("tlsServerName", () -> builder().tlsServerName(""));
    rejects("tlsServerName", () -> builder().tlsServerName("spiffe://a/b"));
    rejects("tlsServerName needs TLS", () -> builder().tlsServerName("quorum").connect());
  }

  @Test
  void tokens() throws IOException {
    Path file = folder.resolve("token");
    rejectsNull("tokenFile", () -> builder().tokenFile(null));
    rejectsNull("token", () -> builder().token(null));
    rejects("tokenFile", () -> builder().tokenFile(Path.of("")));
    rejects("tokenFile needs TLS", () -> builder().tokenFile(file).connect());
    rejects("token needs TLS", () -> builder().token(() -> "a").connect());
    rejects(
        "token and tokenFile",
        () -> builder().tls(true).token(() -> "a").tokenFile(file).connect());
    rejects("tokenFile", () -> builder().tls(true).tokenFile(file).connect());
    rejects("token", () -> builder().tls(true).token(() -> null).connect());
    rejects(
        "token",
        () -> builder().tls(true).token(() -> Optional.<String>empty().orElseThrow()).connect());
    for (String bad : List.of("", "secret\nsecret", "secreté", "secret".repeat(3000))) {
      Files.writeString(file, bad);
      assertFalse(
          rejects("tokenFile", () -> builder().tls(true).tokenFile(file).connect())
              .contains("secret"));
      assertFalse(
          rejects("token", () -> builder().tls(true).token(() -> bad).connect())
              .contains("secret"));
    }
  }

  @Test
  void leadOptions() {
    for (String bad : List.of("", "é".repeat(128))) {
      rejects("group", () -> LeadOptions.builder().group(bad));
      rejects("member", () -> LeadOptions.builder().member(bad));
    }
    rejects("address", () -> LeadOptions.builder().address("a".repeat(1025)));
    rejectsNull("group", () -> LeadOptions.builder().group(null));
    rejectsNull("member", () -> LeadOptions.builder().member(null));
    rejectsNull("address", () -> LeadOptions.builder().address(null));
    rejectsNull("onError", () -> LeadOptions.builder().onError(null));
    rejectsNull("threadFactory", () -> LeadOptions.builder().threadFactory(null));
  }

  @Test
  void values() {
    rejects("offset", () -> Start.from(-1));
    rejects("lastEpoch", () -> new Position(0, -1, 0));
    rejects("time", () -> Start.from(Instant.MAX));
    rejects("time", () -> Start.from(Instant.ofEpochMilli(-1)));
    rejects("partitions", () -> QuorumClient.partitionOf("k", 0));
    rejects("timestamp", () -> new NewRecord(null, null, List.of(), Instant.MIN));
    rejectsNull("value", () -> NewRecord.of("k", null));
  }

  private QuorumClient.Builder builder() {
    return QuorumClient.builder(node.address());
  }

  private static String rejects(String name, Executable call) {
    String message = assertThrows(IllegalArgumentException.class, call).getMessage();
    assertTrue(message.contains(name), message);
    return message;
  }

  private static void rejectsNull(String name, Executable call) {
    assertEquals(name, assertThrows(NullPointerException.class, call).getMessage());
  }
}
