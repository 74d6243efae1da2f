package io.quorum.client;

import static java.util.Objects.requireNonNull;

import io.quorum.client.internal.Checks;
import io.quorum.client.internal.Values;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The immutable options of {@link QuorumClient#consume}. */
public final class ConsumeOptions {
  private final @Nullable String member;
  private final int batchRecords;
  private final Start start;
  private final boolean untilEnd;
  private final Duration storeInterval;
  private final Consumer<ShardFailedException> onError;

  private ConsumeOptions(Builder builder) {
    member = builder.member;
    batchRecords = builder.batchRecords;
    start = builder.start;
    untilEnd = builder.untilEnd;
    storeInterval = builder.storeInterval;
    onError = builder.onError;
  }

  /** Returns a builder with the defaults. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns the value of {@link Builder#member}. */
  public Optional<String> member() {
    return Optional.ofNullable(member);
  }

  /** Returns the value of {@link Builder#batchRecords}. */
  public int batchRecords() {
    return batchRecords;
  }

  /** Returns the value of {@link Builder#start}. */
  public Start start() {
    return start;
  }

  /** Returns the value of {@link Builder#untilEnd}. */
  public boolean untilEnd() {
    return untilEnd;
  }

  /** Returns the value of {@link Builder#storeInterval}. */
  public Duration storeInterval() {
    return storeInterval;
  }

  /** Returns the value of {@link Builder#onError}. */
  public Consumer<ShardFailedException> onError() {
    return onError;
  }

  /**
   * A bad value throws {@link IllegalArgumentException}, and null throws {@link
   * NullPointerException}. Both name the option. A builder belongs to one thread.
   */
  public static final class Builder {
    private @Nullable String member;
    private int batchRecords = 1000;
    private Start start = Start.earliest();
    private boolean untilEnd;
    private Duration storeInterval = Duration.ZERO;
    private Consumer<ShardFailedException> onError = error -> {};

    private Builder() {}

    /** Sets the member's id, as {@link LeadOptions.Builder#member} does. */
    public Builder member(String member) {
      this.member = Checks.name("member", member);
      return this;
    }

    /**
     * Limits the records of a batch. The default is 1,000. A batch also ends at about 1 MiB, and
     * never waits for more records. Batches begin with one record, and double while they take at
     * most a third of the group's {@code lead.timeout.ms}. A slower batch halves the next.
     *
     * <p>With {@link #storeInterval}, up to 2 MiB of each partition wait behind its running batch.
     * A member gets no further batch while those of all its partitions have 32 MiB.
     */
    public Builder batchRecords(int records) {
      batchRecords = (int) Checks.atLeast("batchRecords", records, 1);
      return this;
    }

    /**
     * Sets the start of each partition that has no stored position: {@link Start#earliest()}, which
     * is the default, {@link Start#latest()} or a time. If a snapshot has replaced the earliest
     * records, that start fails its partition, and a time starts behind the snapshot.
     */
    public Builder start(Start start) {
      if (!(requireNonNull(start, "start") instanceof Values.Edge
          || start instanceof Values.AtTime)) {
        throw new IllegalArgumentException(
            "start must be earliest, latest or a time, because an offset fits only one partition");
      }
      this.start = start;
      return this;
    }

    /**
     * Ends the member once its partitions have reached the ends that they had at its start. A
     * partition that fails is not retried, and counts as finished. {@link Member#await()} then
     * throws the first failure.
     */
    public Builder untilEnd(boolean untilEnd) {
      this.untilEnd = untilEnd;
      return this;
    }

    /**
     * Stores positions only at this interval, so that batches do not wait for commits. A crash then
     * repeats the batches of one interval, and one more. A stop, a rebalance and a failure of the
     * handler still store the position first. The default is zero, which stores after each batch.
     */
    public Builder storeInterval(Duration interval) {
      if (requireNonNull(interval, "storeInterval").isNegative()) {
        throw new IllegalArgumentException(
            "storeInterval must not be negative, but is " + interval);
      }
      storeInterval = interval;
      return this;
    }

    /**
     * Reports each failure that pauses a partition, as {@link LeadOptions.Builder#onError} does. If
     * the handler has thrown, that is the cause. The library also logs these failures.
     */
    public Builder onError(Consumer<ShardFailedException> listener) {
      onError = requireNonNull(listener, "onError");
      return this;
    }

    /** Returns the options. */
    public ConsumeOptions build() {
      return new ConsumeOptions(this);
    }
  }
}
