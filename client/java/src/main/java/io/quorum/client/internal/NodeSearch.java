package io.quorum.client.internal;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Dials addresses in their order, without waiting long for any, until one is usable. */
final class NodeSearch {
  private static final long STAGGER_MS = 250;
  private static final long LAST_WAIT_MS = 1000;

  private final Iterator<Dialer> untried;
  private final List<Dialer> tried = new ArrayList<>();
  private final EventLoop.Timer timer;
  private final Consumer<@Nullable Connection> onEnd;

  NodeSearch(EventLoop loop, List<Dialer> dialers, Consumer<@Nullable Connection> onEnd) {
    untried = List.copyOf(dialers).iterator();
    timer = loop.newTimer();
    this.onEnd = onEnd;
  }

  void tryNext() {
    if (!untried.hasNext()) {
      end(null);
      return;
    }
    Dialer dialer = untried.next();
    tried.add(dialer);
    dialer.redial();
    timer.set(untried.hasNext() ? STAGGER_MS : LAST_WAIT_MS, this::tryNext);
    review();
  }

  /** Call this whenever a dial has ended. */
  void review() {
    for (Dialer dialer : tried) {
      Connection connection = dialer.usable();
      if (connection != null) {
        end(connection);
        return;
      }
    }
    if (tried.stream().noneMatch(Dialer::isDialing)) {
      tryNext();
    }
  }

  void end(@Nullable Connection found) {
    timer.cancel();
    onEnd.accept(found);
  }
}
