package io.quorum.client;

/** The immutable options of a {@link Tail} or a {@link TailMany}. */
public final class TailOptions {
  private final boolean resets;
  private final boolean staleOk;

  private TailOptions(Builder builder) {
    resets = builder.resets;
    staleOk = builder.staleOk;
  }

  /** Returns a builder with the defaults. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns the value of {@link Builder#resets}. */
  public boolean resets() {
    return resets;
  }

  /** Returns the value of {@link Builder#staleOk}. */
  public boolean staleOk() {
    return staleOk;
  }

  /** A builder belongs to one thread. */
  public static final class Builder {
    private boolean resets;
    private boolean staleOk;

    private Builder() {}

    /**
     * Goes on behind a {@link TailEvent.Reset} if the log no longer has the next record. By default
     * the tail fails with the reason {@code OFFSET_OUT_OF_RANGE}, unless it starts at the earliest
     * record and has brought nothing yet.
     */
    public Builder resets(boolean resets) {
      this.resets = resets;
      return this;
    }

    /**
     * Stays with a replica that cannot vouch for being current, so committed records may be missing
     * for any time. {@link Start#latest()} still asks the leader.
     */
    public Builder staleOk(boolean staleOk) {
      this.staleOk = staleOk;
      return this;
    }

    /** Returns the options. */
    public TailOptions build() {
      return new TailOptions(this);
    }
  }
}
