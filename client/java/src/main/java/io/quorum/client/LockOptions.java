package io.quorum.client;

import static java.util.Objects.requireNonNull;

import io.quorum.client.internal.Checks;
import java.time.Duration;
import java.util.Optional;

/** The immutable options of {@link KV#lock}. */
public final class LockOptions {
  private final Duration ttl;
  private final Optional<String> holder;
  private final Optional<Duration> maxWait;

  private LockOptions(Builder builder) {
    ttl = builder.ttl;
    holder = builder.holder;
    maxWait = builder.maxWait;
  }

  /** Returns a builder with the defaults. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns the value of {@link Builder#ttl}. */
  public Duration ttl() {
    return ttl;
  }

  /** Returns the value of {@link Builder#holder}. */
  public Optional<String> holder() {
    return holder;
  }

  /** Returns the value of {@link Builder#maxWait}. */
  public Optional<Duration> maxWait() {
    return maxWait;
  }

  /** A bad value throws {@link IllegalArgumentException}. A builder belongs to one thread. */
  public static final class Builder {
    private Duration ttl = Duration.ofSeconds(15);
    private Optional<String> holder = Optional.empty();
    private Optional<Duration> maxWait = Optional.empty();

    private Builder() {}

    /**
     * The lock outlives a dead holder by this time, from 1 s to 24 h. The default of 15 s outlasts
     * a failover.
     */
    public Builder ttl(Duration ttl) {
      this.ttl = Checks.ttl(ttl);
      return this;
    }

    /**
     * Names the holder in the key's value, with {@code [A-Za-z0-9._-]}. The default is the host and
     * the process id.
     */
    public Builder holder(String name) {
      if (!Checks.name("holder", name).matches("[A-Za-z0-9._-]+")) {
        throw new IllegalArgumentException("holder may have only [A-Za-z0-9._-], but is " + name);
      }
      holder = Optional.of(name);
      return this;
    }

    /**
     * Gives up if others hold the lock for this long. Zero or less means no wait. The default is no
     * limit.
     */
    public Builder maxWait(Duration time) {
      maxWait = Optional.of(requireNonNull(time, "maxWait").isNegative() ? Duration.ZERO : time);
      return this;
    }

    /** Gives up at once if the lock is taken. */
    public Builder noWait() {
      return maxWait(Duration.ZERO);
    }

    /** Returns the options. */
    public LockOptions build() {
      return new LockOptions(this);
    }
  }
}
