package io.quorum.client.internal;

import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The unary calls of one shard, which end with it. */
final class CallGroup {
  private final Set<UnaryCall<?, ?>> open = new HashSet<>();
  private volatile long timeoutMsMax = Time.NEVER;
  private @Nullable Failure closed;

  /** May fail the call at once. */
  void add(UnaryCall<?, ?> call) {
    open.add(call);
    call.limit(timeoutMsMax);
    if (closed != null) {
      call.fail(closed);
    }
  }

  void remove(UnaryCall<?, ?> call) {
    open.remove(call);
  }

  /** Gives the open calls, and all later ones, at most this time. */
  void limit(long timeoutMs) {
    timeoutMsMax = timeoutMs;
    open.forEach(call -> call.limit(timeoutMs));
  }

  /** Any thread may ask. */
  long timeoutMsMax() {
    return timeoutMsMax;
  }

  /** Returns a failure that a call is retrying, if any. */
  @Nullable Failure obstacle() {
    return open.stream().map(UnaryCall::obstacle).filter(Objects::nonNull).findAny().orElse(null);
  }

  void close(Failure cause) {
    closed = cause;
    List.copyOf(open).forEach(call -> call.fail(cause));
  }
}
