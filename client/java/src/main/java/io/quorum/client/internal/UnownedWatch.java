package io.quorum.client.internal;

import io.quorum.v1.Owners;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Follows one partition without an owner, and paces the questions to the coordinator. */
final class UnownedWatch {
  private static final int LOOKS_PER_QUESTION = 2;
  // Each member of a large group asks less often, so that the coordinator gets so many at a look.
  private static final int QUESTIONS_PER_LOOK = 10;

  private @Nullable Integer partition;
  private int sightings;
  private int looksLeft;

  @Nullable Integer partition() {
    return partition;
  }

  /** Returns whether a question is due at this look of {@link BlockedWatch}. */
  boolean look() {
    return --looksLeft <= 0;
  }

  void note(Owners owners) {
    List<Integer> unowned = owners.getUnownedList();
    if (partition == null || !unowned.contains(partition)) {
      partition = unowned.isEmpty() ? null : unowned.get(0);
      sightings = 0;
    }
    sightings++;
    // Each look before a warning needs a fresh answer.
    if (partition == null || sightings >= BlockedWatch.LOOKS_TO_WARN) {
      looksLeft = Math.max(LOOKS_PER_QUESTION, owners.getMembersCount() / QUESTIONS_PER_LOOK);
    }
  }

  /** Takes the place of an answer that is missing, or that the member does not need. */
  void forget() {
    note(Owners.getDefaultInstance());
  }
}
