package io.quorum.client;

import io.quorum.client.internal.Checks;

/** The immutable options of a {@link Producer}. */
public final class ProducerOptions {
  private final long bufferBytes;
  private final boolean stopAtFailure;

  private ProducerOptions(Builder builder) {
    bufferBytes = builder.bufferBytes;
    stopAtFailure = builder.stopAtFailure;
  }

  /** Returns a builder with the defaults. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns the value of {@link Builder#bufferBytes}. */
  public long bufferBytes() {
    return bufferBytes;
  }

  /** Returns the value of {@link Builder#stopAtFailure}. */
  public boolean stopAtFailure() {
    return stopAtFailure;
  }

  /** A bad value throws {@link IllegalArgumentException}. A builder belongs to one thread. */
  public static final class Builder {
    private long bufferBytes = 32 << 20;
    private boolean stopAtFailure;

    private Builder() {}

    /**
     * Limits the memory of the appends that have no outcome yet. Further appends wait for room. The
     * default is 32 MiB.
     */
    public Builder bufferBytes(long bytes) {
      bufferBytes = Checks.atLeast("bufferBytes", bytes, 1);
      return this;
    }

    /**
     * Refuses all later appends to a partition after its first failed one, so that the log has the
     * first appends without a gap. A false condition counts as a failure. Open a new producer to go
     * on.
     */
    public Builder stopAtFailure(boolean stopAtFailure) {
      this.stopAtFailure = stopAtFailure;
      return this;
    }

    /** Returns the options. */
    public ProducerOptions build() {
      return new ProducerOptions(this);
    }
  }
}
