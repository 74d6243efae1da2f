package io.quorum.client;

import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The members of a group. This is a hint for finding an owner, and no proof of ownership. */
public interface Owners {
  /** Returns the members, sorted by id. */
  List<Owner> members();

  /** Returns the partitions without an owner, in ascending order. */
  List<Integer> unowned();

  /** Returns the number of partitions of the topic. */
  int partitions();

  /** Returns the owner of a partition. */
  default Optional<Owner> of(int partition) {
    return members().stream().filter(owner -> owner.tokens().containsKey(partition)).findFirst();
  }

  /** One member. */
  interface Owner {
    /** Returns the member's id. */
    String member();

    /** Returns the member's {@link LeadOptions#address()}. */
    String address();

    /** Returns the token of each partition that it owns. */
    Map<Integer, Token> tokens();

    /** Returns the partitions of which it is the next owner. */
    List<Integer> standby();

    /** Returns true while it has no stream, and may still return. */
    boolean disconnected();

    /** Returns true while it hands its shards over. */
    boolean leaving();
  }
}
