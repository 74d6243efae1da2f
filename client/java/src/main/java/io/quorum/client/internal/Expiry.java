package io.quorum.client.internal;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/** One timer for the appends of a {@link Sequencer} whose time ends in the same millisecond. */
final class Expiry {
  private final long at;
  private final EventLoop.Timer timer;
  private final List<Append> appends = new ArrayList<>();
  private int members;

  /** {@code onLate} also gets the appends that have left, and must ignore the decided ones. */
  Expiry(EventLoop loop, long at, Consumer<Append> onLate) {
    this.at = at;
    timer = loop.newTimer();
    timer.set(at - Time.now(), () -> List.copyOf(appends).forEach(onLate));
  }

  boolean accepts(long deadline) {
    return deadline == at && timer.isSet();
  }

  void join(Append append) {
    appends.add(append);
    members++;
  }

  void leave() {
    if (--members == 0) {
      timer.cancel();
      appends.clear();
    }
  }
}
