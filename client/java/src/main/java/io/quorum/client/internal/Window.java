package io.quorum.client.internal;

import io.quorum.v1.AppendBatchResponse;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The batches that a {@link Sequencer} has sent ahead, behind its oldest one.
 *
 * <p>The log takes a batch only if no sequence is missing before it. Each follower has had one
 * attempt. So if that attempt is refused, neither this follower nor a later one is in the log. That
 * stays true for as long as nothing fills the gap, which the sequencer ensures by its next epoch.
 */
final class Window {
  /** A partition remembers so many batches of a producer, and so recognizes their repetitions. */
  static final int BATCHES_MAX = 5;

  /** A batch with its only attempt so far. */
  static final class Follower {
    final List<Append> appends;
    final long sequence;
    final long bytes;
    final long records;
    final long sentAt = Time.now();
    AppendPipeline.@Nullable Attempt attempt;
    long answeredAt;
    AppendBatchResponse.@Nullable Committed commit;
    @Nullable Failure failure;

    Follower(List<Append> appends, long sequence) {
      this.appends = appends;
      this.sequence = sequence;
      bytes = Append.bytesOf(appends);
      records = Append.recordsOf(appends);
    }

    private boolean isSent() {
      return attempt != null && attempt.isSent();
    }

    private void cancel() {
      if (attempt != null) {
        attempt.cancel();
      }
    }
  }

  private final AppendQueue queue;
  private final Deque<Follower> followers = new ArrayDeque<>();

  Window(AppendQueue queue) {
    this.queue = queue;
  }

  boolean isEmpty() {
    return followers.isEmpty();
  }

  boolean isFull() {
    return followers.size() == BATCHES_MAX - 1;
  }

  /** Such a commit proves that the oldest batch is in the log too. */
  boolean hasCommit() {
    return followers.stream().anyMatch(follower -> follower.commit != null);
  }

  long bytes() {
    long bytes = 0;
    for (Follower follower : followers) {
      bytes += follower.bytes;
    }
    return bytes;
  }

  long records() {
    return followers.stream().mapToLong(follower -> follower.records).sum();
  }

  void add(Follower follower) {
    followers.add(follower);
  }

  /** Removes the follower that becomes the oldest batch. */
  @Nullable Follower promote() {
    return followers.poll();
  }

  /** Returns the last followers to the queue, as far as they have not left this process. */
  void withdrawUnsent() {
    while (!followers.isEmpty() && !followers.getLast().isSent()) {
      withdrawLast();
    }
  }

  /** Returns all followers to the queue. The batch before them must never commit. */
  void withdrawAll() {
    while (!followers.isEmpty()) {
      withdrawLast();
    }
  }

  /**
   * Decides the followers of a batch whose outcome is unknown, each by its own attempt. Returns
   * false if an attempt has no answer yet, unless {@code closing} gives the cause for that case.
   */
  boolean settle(
      BiConsumer<List<Append>, AppendBatchResponse.Committed> onCommit, @Nullable Failure closing) {
    withdrawUnsent();
    while (!followers.isEmpty()) {
      Follower first = followers.element();
      Failure failure = first.failure;
      if (first.commit != null) {
        onCommit.accept(followers.remove().appends, first.commit);
      } else if (failure != null && !failure.mayHaveStored(first.sequence)) {
        withdrawAll();
      } else if (failure != null) {
        giveUpFirst(failure);
      } else if (closing != null) {
        giveUpFirst(closing);
      } else {
        return false;
      }
    }
    return true;
  }

  private void giveUpFirst(Failure cause) {
    Follower first = followers.remove();
    first.cancel();
    first.appends.forEach(append -> append.fail(cause.with(Failure.Effect.UNKNOWN)));
  }

  private void withdrawLast() {
    Follower last = followers.removeLast();
    last.cancel();
    queue.putBack(last.appends);
  }
}
