package io.quorum.client;

/**
 * A fencing token. Another system should refuse a token below the highest that it has seen. Offsets
 * can repeat after a recovery from a lost majority, so the epoch is compared first.
 *
 * @param leaderEpoch the epoch of the record that holds the grant
 * @param offset the offset of that record
 */
public record Token(long leaderEpoch, long offset) implements Comparable<Token> {
  @Override
  public int compareTo(Token other) {
    int byEpoch = Long.compare(leaderEpoch, other.leaderEpoch);
    return byEpoch != 0 ? byEpoch : Long.compare(offset, other.offset);
  }
}
