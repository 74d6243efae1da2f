package io.quorum.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Programs that end while their client is open or closing. */
class ExitTest {
  private static final String COMPLAINT = "not all sends are stored; the first was to t: ";

  private final List<Process> programs = new ArrayList<>();

  @AfterEach
  void killPrograms() {
    programs.forEach(Process::destroyForcibly);
  }

  @Test
  void sendsOfMainAreStored() throws Exception {
    assertEquals(1000, recordsStoredBy("main"));
  }

  @Test
  void sendsOfLateHookAreStored() throws Exception {
    assertEquals(20, recordsStoredBy("hook"));
  }

  @Test
  void sendsOfHookThatConnectsAreStored() throws Exception {
    assertEquals(20, recordsStoredBy("connects"));
  }

  @Test
  void exitFromCallbackWaitsForLaterSendAndPrintsItsRefusal() throws Exception {
    assertTrue(exitFromCallback("callback").contains(COMPLAINT + "ACCESS_DENIED"));
  }

  @Test
  void exitFromCallbackLetsHooksCloseAndLearnOfTheRefusal() throws Exception {
    String errors = exitFromCallback("callback-close");
    for (String closed : List.of("client", "producer", "scope")) {
      assertTrue(errors.contains(closed + " threw ACCESS_DENIED"), errors);
    }
  }

  @Test
  void sendOfHookWaitsWhileAnotherThreadCloses() throws Exception {
    try (var node = new ScriptedNode()) {
      Process program = start(node, "closing");
      while (program.isAlive()) {
        ScriptedNode.Batch batch = node.poll(100);
        if (batch != null) {
          batch.refuse("ACCESS_DENIED");
        }
      }
      assertTrue(errorsOf(program, 0).contains(COMPLAINT + "ACCESS_DENIED"));
    }
  }

  private String exitFromCallback(String mode) throws Exception {
    try (var node = new ScriptedNode()) {
      Process program = start(node, mode);
      var batches = List.of(node.next(), node.next());
      int first = batches.get(0).sent().getPartition();
      var output = program.inputReader(UTF_8);
      assertEquals("sent", output.readLine());
      batches.get(first).commit(0);
      assertEquals("exiting", output.readLine());
      batches.get(1 - first).refuse("ACCESS_DENIED");
      return errorsOf(program, 3);
    }
  }

  /** If each of the hook's sends waited for its own timeout, the test would time out. */
  @Test
  void deadClusterDelaysExitByOneTimeout() throws Exception {
    Process program;
    try (var node = new ScriptedNode()) {
      program = start(node, "outage");
      assertEquals("connected", program.inputReader(UTF_8).readLine());
    }
    program.getOutputStream().close();
    assertTrue(errorsOf(program, 0).contains(COMPLAINT));
  }

  private long recordsStoredBy(String mode) throws Exception {
    try (var node = new ScriptedNode()) {
      Process program = start(node, mode);
      long stored = 0;
      while (program.isAlive()) {
        ScriptedNode.Batch batch = node.poll(100);
        if (batch != null) {
          long end = batch.sent().getProducer().getBaseSequence() + batch.sent().getRecordsCount();
          stored = Math.max(stored, end);
          batch.commit(0);
        }
      }
      assertFalse(errorsOf(program, 0).contains("quorum:"));
      return stored;
    }
  }

  private Process start(ScriptedNode node, String mode) throws IOException {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    var command = new ArrayList<>(List.of(java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"));
    command.addAll(List.of("-cp", System.getProperty("java.class.path"), Program.class.getName()));
    command.addAll(List.of(node.address(), mode));
    programs.add(new ProcessBuilder(command).start());
    return programs.getLast();
  }

  private static String errorsOf(Process program, int exitCode) throws Exception {
    var errors = ScriptedKeys.start(() -> program.getErrorStream().readAllBytes());
    int actual = program.waitFor();
    String text = new String(errors.get(), UTF_8);
    assertEquals(exitCode, actual, text);
    return text;
  }

  static final class Program {
    private static final List<NewRecord> RECORDS = List.of(NewRecord.of("k", "v".repeat(1000)));

    public static void main(String[] words) throws IOException, InterruptedException {
      Duration timeout = words[1].equals("outage") ? Duration.ofSeconds(3) : KeysFixture.WAIT;
      var builder = QuorumClient.builder(words[0]).timeout(timeout);
      Producer producer = open(builder);
      switch (words[1]) {
        case "main" -> send(producer, 0, 1000);
        case "hook" -> afterOwnHook(() -> send(producer, 0, 20));
        case "connects" -> afterOwnHook(() -> send(open(builder), 0, 20));
        case "callback" -> exitInCallback(producer);
        case "callback-close" -> {
          QuorumClient client = builder.connect();
          Producer shared = client.producer("t");
          Producer scope = shared.scope();
          // A scope that reports its failure first would take it from the others.
          Runtime.getRuntime()
              .addShutdownHook(
                  new Thread(() -> {
                    close("client", client::close);
                    close("producer", shared::close);
                    close("scope", scope::close);
                  }));
          exitInCallback(scope);
        }
        case "closing" -> exitDuringClose(builder.connect());
        default -> {
          afterOwnHook(() -> send(producer, 0, 1000));
          System.out.println("connected");
          var _ = System.in.read();
          send(producer, 0, 1);
        }
      }
    }

    private static void exitInCallback(Producer producer) throws IOException {
      Runtime.getRuntime().addShutdownHook(new Thread(Program::announceExit));
      send(producer, 1, 1);
      var _ = producer.partition(0).send(RECORDS).thenRun(() -> System.exit(3));
      System.out.println("sent");
      var _ = System.in.read();
    }

    private static void close(String name, Runnable close) {
      try {
        close.run();
      } catch (RefusedException e) {
        System.err.println(name + " threw " + e.reason());
      }
    }

    /** The close waits for a function that never returns, and is no shutdown hook. */
    private static void exitDuringClose(QuorumClient client) throws InterruptedException {
      Producer producer = client.producer("t");
      var running = new CountDownLatch(1);
      var _ =
          client.lead(
              "t",
              LeadOptions.builder().noTable(true).build(),
              shard -> {
                running.countDown();
                new Semaphore(0).acquireUninterruptibly();
              });
      running.await();
      Thread closer = Thread.ofPlatform().start(client::close);
      while (closer.getState() != Thread.State.WAITING) {
        Thread.sleep(10);
      }
      afterOwnHook(() -> send(producer, 0, 1));
      System.exit(0);
    }

    /** On a busy machine, a new JVM may need longer than a short timeout. */
    private static Producer open(QuorumClient.Builder builder) {
      while (true) {
        try {
          return builder.connect().producer("t");
        } catch (RefusedException e) {
          System.err.println(e);
        }
      }
    }

    /** Gives the library's hook the time to begin its wait. */
    private static void announceExit() {
      LockSupport.parkNanos(Duration.ofSeconds(1).toNanos());
      System.out.println("exiting");
    }

    /** Adds a hook that does its work once the library's hook has ended. */
    private static void afterOwnHook(Runnable work) {
      Runnable late =
          () -> {
            do {
              LockSupport.parkNanos(Duration.ofMillis(200).toNanos());
            } while (Thread.getAllStackTraces().keySet().stream()
                .anyMatch(thread -> thread.getName().equals("quorum-exit")));
            work.run();
          };
      Runtime.getRuntime().addShutdownHook(new Thread(late));
    }

    private static void send(Producer producer, int partition, int count) {
      for (int i = 0; i < count; i++) {
        var _ = producer.partition(partition).send(RECORDS);
      }
    }
  }
}
