package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;

/** The failover from a node that keeps its connection open, and answers nothing. */
class SilentNodeTest {
  /** Blocks in the warning about a silent node, until it is closed. */
  private static final class StuckHandler extends Handler implements AutoCloseable {
    final CompletableFuture<String> warning = new CompletableFuture<>();
    private final CompletableFuture<Boolean> released = new CompletableFuture<>();
    private final Logger logger = Logger.getLogger("io.quorum.client");

    void install() {
      logger.addHandler(this);
    }

    @Override
    public void publish(LogRecord record) {
      if (record.getMessage().contains("failing over")) {
        warning.complete(record.getMessage());
        released.join();
      }
    }

    @Override
    public void flush() {}

    @Override
    public void close() {
      logger.removeHandler(this);
      released.complete(true);
    }
  }

  @Test
  void stuckLogHandlerDelaysOnlyClose() throws Exception {
    try (var one = new ScriptedNode(1);
        var two = new ScriptedNode(2);
        var handler = new StuckHandler()) {
      handler.install();
      var client = QuorumClient.builder(one.address() + "," + two.address()).connect();
      var writer = client.producer("t").partition(0);
      var sent = writer.send(List.of(NewRecord.of("a", "")));
      while (!one.hasBatch() && !two.hasBatch()) {
        Thread.sleep(10);
      }
      ScriptedNode silent = one.hasBatch() ? one : two;
      ScriptedNode other = silent.equals(one) ? two : one;
      silent.ignoreProbes();
      assertEquals(
          "the node at " + silent.address() + " is unresponsive; failing over",
          handler.warning.get());
      while (!sent.isDone()) {
        // An attempt may time out before its answer arrives.
        if (other.hasBatch()) {
          other.expect("1/0/0 [a]").commit(4);
        }
        Thread.sleep(10);
      }
      assertEquals(4, sent.get().offset());
      long before = System.nanoTime();
      client.close();
      assertTrue(System.nanoTime() - before >= 1_000_000_000, "close must wait for the log");
    }
  }
}
