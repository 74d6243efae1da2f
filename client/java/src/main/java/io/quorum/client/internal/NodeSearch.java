package io.quorum.client.internal;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Dials addresses in their order, without waiting long for any, until one is usable. */
final class NodeSearch {
  private static final long STAGGER_MS = 250;
  private static final long LAST_WAIT_MS = 1000;

  private final Deque<Dialer> untried;
  private final Predicate<Connection> isGood;
  private final List<Dialer> tried = new ArrayList<>();
  private final EventLoop.Timer timer;
  private final Consumer<@Nullable Connection> onEnd;

  /** A connection that is usable but not good is the result only if no other is found. */
  NodeSearch(
      EventLoop loop,
      List<Dialer> dialers,
      Predicate<Connection> isGood,
      Consumer<@Nullable Connection> onEnd) {
    untried = new ArrayDeque<>(dialers);
    this.isGood = isGood;
    timer = loop.newTimer();
    this.onEnd = onEnd;
  }

  void add(Dialer dialer) {
    if (untried.isEmpty()) {
      timer.set(STAGGER_MS, this::tryNext);
    }
    untried.add(dialer);
  }

  void tryNext() {
    if (untried.isEmpty()) {
      end(tried.stream().map(Dialer::usable).filter(Objects::nonNull).findFirst().orElse(null));
      return;
    }
    Dialer dialer = untried.remove();
    tried.add(dialer);
    dialer.redial();
    timer.set(untried.isEmpty() ? LAST_WAIT_MS : STAGGER_MS, this::tryNext);
    review();
  }

  /** Call this whenever a dial has ended. */
  void review() {
    for (Dialer dialer : tried) {
      Connection connection = dialer.usable();
      if (connection != null && isGood.test(connection)) {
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
