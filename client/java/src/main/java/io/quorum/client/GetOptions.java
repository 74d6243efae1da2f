package io.quorum.client;

import io.quorum.client.internal.Checks;
import java.util.OptionalInt;

/** The immutable options of {@link QuorumClient#get}. */
public final class GetOptions {
  private final OptionalInt partition;
  private final boolean staleOk;

  private GetOptions(Builder builder) {
    partition = builder.partition;
    staleOk = builder.staleOk;
  }

  /** Returns a builder with the defaults. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns the value of {@link Builder#partition}. */
  public OptionalInt partition() {
    return partition;
  }

  /** Returns the value of {@link Builder#staleOk}. */
  public boolean staleOk() {
    return staleOk;
  }

  /** A bad value throws {@link IllegalArgumentException}. A builder belongs to one thread. */
  public static final class Builder {
    private OptionalInt partition = OptionalInt.empty();
    private boolean staleOk;

    private Builder() {}

    /**
     * Names the key's partition. The default is where a new producer would put the key, which takes
     * one more call. Name the partition to save that call, if writers place keys themselves, or if
     * the key was written before the topic grew.
     */
    public Builder partition(int index) {
      Checks.atLeast("partition", index, 0);
      partition = OptionalInt.of(index);
      return this;
    }

    /** Lets a replica answer without asking the leader. */
    public Builder staleOk(boolean staleOk) {
      this.staleOk = staleOk;
      return this;
    }

    /** Returns the options. */
    public GetOptions build() {
      return new GetOptions(this);
    }
  }
}
