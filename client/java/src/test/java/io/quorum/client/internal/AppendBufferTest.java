package io.quorum.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.Test;

/** No waiter depends on further releases, which a slow callback would hold up. */
class AppendBufferTest {
  private final AppendBuffer buffer = new AppendBuffer("t", 1_000_000, () -> false);

  @Test
  void senderGetsRoomOfSingleRelease() throws Exception {
    List<Append> open = admit(100);
    Append late = append();
    Thread sender = awaitBlocked(() -> buffer.admit(late, true));
    buffer.release(open.remove(50));
    sender.join();
    open.add(late);
    assertEquals(open, buffer.open());
  }

  @Test
  void firstWaiterAdmitsAllThatFit() throws Exception {
    Append large = new Append(List.of(), 1_000_000, null, false, Time.NEVER, decided -> {});
    buffer.admit(large, true);
    var seen = new ConcurrentLinkedQueue<Integer>();
    var senders = new ArrayList<Thread>();
    for (int i = 0; i < 50; i++) {
      senders.add(
          awaitBlocked(() -> {
            buffer.admit(append(), true);
            seen.add(buffer.open().size());
          }));
    }
    buffer.release(large);
    for (Thread sender : senders) {
      sender.join();
    }
    assertEquals(Set.of(50), Set.copyOf(seen));
  }

  @Test
  void eachFlushEndsWithItsOwnAppends() throws Exception {
    List<Append> first = admit(2);
    Thread early = awaitBlocked(buffer::flush);
    Append second = admit(1).get(0);
    Thread late = awaitBlocked(buffer::flush);
    List<Append> behind = admit(1);
    buffer.release(first.get(1));
    buffer.release(first.get(0));
    early.join();
    assertTrue(late.isAlive());
    buffer.release(second);
    late.join();
    assertEquals(behind, buffer.open());
  }

  private List<Append> admit(int count) {
    var appends = new ArrayList<Append>();
    for (int i = 0; i < count; i++) {
      appends.add(append());
      buffer.admit(appends.get(i), true);
    }
    return appends;
  }

  /** A hundred of these fill the buffer. */
  private static Append append() {
    return new Append(List.of(), 9450, null, false, Time.NEVER, decided -> {});
  }

  private static Thread awaitBlocked(Runnable wait) throws InterruptedException {
    Thread thread = EventLoop.daemon("waiter", wait);
    thread.start();
    while (thread.getState() == Thread.State.RUNNABLE) {
      Thread.sleep(1);
    }
    assertTrue(thread.isAlive());
    return thread;
  }
}
