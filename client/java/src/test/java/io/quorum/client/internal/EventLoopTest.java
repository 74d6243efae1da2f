package io.quorum.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

/** The order of tasks and timers, and the wait in {@link EventLoop#executeAfterBurst}. */
class EventLoopTest {
  private final BlockingQueue<String> events = new LinkedBlockingQueue<>();
  private final EventLoop loop = new EventLoop(error -> events.add("crash: " + error.getMessage()));

  @Test
  void tasksRunInOrderBehindTheBurst() throws Exception {
    loop.execute(() -> {
      loop.executeAfterBurst(note("first"));
      loop.execute(note("burst"));
      loop.executeAfterBurst(note("second"));
    });
    expect("burst", "first", "second");
  }

  @Test
  void taskMayWaitForAnotherBurst() throws Exception {
    loop.execute(() -> loop.executeAfterBurst(() -> loop.executeAfterBurst(note("again"))));
    expect("again");
    loop.execute(note("end"));
    expect("end");
  }

  @Test
  void busyLoopDoesNotStarveTask() throws Exception {
    var done = new AtomicBoolean();
    loop.execute(() -> spinUntil(done));
    loop.execute(() -> loop.executeAfterBurst(note("ran")));
    try {
      expect("ran");
    } finally {
      done.set(true);
    }
  }

  @Test
  void crashIsReportedAndSparesOtherTasks() throws Exception {
    loop.execute(() -> {
      loop.executeAfterBurst(() -> {
        throw new IllegalStateException("broken");
      });
      loop.executeAfterBurst(note("next"));
    });
    expect("crash: broken", "next");
  }

  @Test
  void timerFollowsEarlierTasksAndPassesLongBacklog() throws Exception {
    loop.execute(() -> {
      for (int i = 0; i < 3 * Mailbox.BATCH_TASKS_MAX; i++) {
        loop.execute(() -> {});
      }
      loop.execute(note("earlier"));
      loop.newTimer().set(0, note("timer"));
      for (int i = 0; i < Mailbox.BATCH_TASKS_MAX; i++) {
        loop.execute(() -> {});
      }
      loop.execute(note("later"));
    });
    expect("earlier", "timer", "later");
  }

  @Test
  void callbackInheritsNoInterrupt() throws Exception {
    var queued = new CompletableFuture<Boolean>();
    loop.callbacks().execute(queued::join);
    loop.callbacks().execute(() -> Thread.currentThread().interrupt());
    loop.callbacks().execute(() -> events.add("interrupted: " + Thread.interrupted()));
    queued.complete(true);
    expect("interrupted: false");
  }

  private void spinUntil(AtomicBoolean done) {
    if (!done.get()) {
      loop.execute(() -> spinUntil(done));
    }
  }

  private Runnable note(String event) {
    return () -> events.add(event);
  }

  private void expect(String... expected) throws InterruptedException {
    for (String event : expected) {
      assertEquals(event, events.take());
    }
  }
}
