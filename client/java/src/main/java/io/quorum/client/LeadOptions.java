package io.quorum.client;

import static java.util.Objects.requireNonNull;

import io.quorum.client.internal.Checks;
import java.util.Optional;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The immutable options of a member. */
public final class LeadOptions {
  /** The group of a member that names none. */
  public static final String DEFAULT_GROUP = "lead";

  private final String group;
  private final @Nullable String member;
  private final String address;
  private final boolean noTable;
  private final boolean restartOnError;
  private final boolean leaveOnHang;
  private final boolean stopAtFailure;
  private final Consumer<ShardFailedException> onError;
  private final @Nullable ThreadFactory threadFactory;

  private LeadOptions(Builder builder) {
    group = builder.group;
    member = builder.member;
    address = builder.address;
    noTable = builder.noTable;
    restartOnError = builder.restartOnError;
    leaveOnHang = builder.leaveOnHang;
    stopAtFailure = builder.stopAtFailure;
    onError = builder.onError;
    threadFactory = builder.threadFactory;
  }

  /** Returns a builder with the defaults. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns the value of {@link Builder#group}. */
  public String group() {
    return group;
  }

  /** Returns the value of {@link Builder#member}. */
  public Optional<String> member() {
    return Optional.ofNullable(member);
  }

  /** Returns the value of {@link Builder#address}. */
  public String address() {
    return address;
  }

  /** Returns the value of {@link Builder#noTable}. */
  public boolean noTable() {
    return noTable;
  }

  /** Returns the value of {@link Builder#restartOnError}. */
  public boolean restartOnError() {
    return restartOnError;
  }

  /** Returns the value of {@link Builder#leaveOnHang}. */
  public boolean leaveOnHang() {
    return leaveOnHang;
  }

  /** Returns the value of {@link Builder#stopAtFailure}. */
  public boolean stopAtFailure() {
    return stopAtFailure;
  }

  /** Returns the value of {@link Builder#onError}. */
  public Consumer<ShardFailedException> onError() {
    return onError;
  }

  /** Returns the value of {@link Builder#threadFactory}. */
  public Optional<ThreadFactory> threadFactory() {
    return Optional.ofNullable(threadFactory);
  }

  /**
   * A bad value throws {@link IllegalArgumentException}, and null throws {@link
   * NullPointerException}. Both name the option. A builder belongs to one thread.
   */
  public static final class Builder {
    private String group = DEFAULT_GROUP;
    private @Nullable String member;
    private String address = "";
    private boolean noTable;
    private boolean restartOnError;
    private boolean leaveOnHang;
    private boolean stopAtFailure;
    private Consumer<ShardFailedException> onError = error -> {};
    private @Nullable ThreadFactory threadFactory;

    private Builder() {}

    /** Names the group, with 1 to 255 bytes. Each group has its own owners. */
    public Builder group(String group) {
      this.group = Checks.name("group", group);
      return this;
    }

    /**
     * Sets the member's id, such as its pod's name, with 1 to 255 bytes. A new instance with the
     * same id replaces the old one. The default is unique.
     */
    public Builder member(String member) {
      this.member = Checks.name("member", member);
      return this;
    }

    /** Sets any text of at most 1 KiB by which others find this member; see {@link Owners}. */
    public Builder address(String address) {
      this.address = Checks.text("address", address, 0, 1024);
      return this;
    }

    /** Loads no tables, so that the member needs no {@code read} role. */
    public Builder noTable(boolean noTable) {
      this.noTable = noTable;
      return this;
    }

    /**
     * Restarts only the shard whose function or table has failed, after 0.1 s to 10 s. The backoff
     * resets after a minute without failures.
     */
    public Builder restartOnError(boolean restartOnError) {
      this.restartOnError = restartOnError;
      return this;
    }

    /**
     * Leaves the group while a function hangs, so that others take over. A function hangs if it
     * still runs one {@code lead.timeout.ms} after its shard has ended.
     */
    public Builder leaveOnHang(boolean leaveOnHang) {
      this.leaveOnHang = leaveOnHang;
      return this;
    }

    /**
     * Ends a shard at the refusal of a blocking append too, as a failed {@link Writer#send} always
     * does. The shard then restarts, as {@link #onError} describes.
     */
    public Builder stopAtFailure(boolean stopAtFailure) {
      this.stopAtFailure = stopAtFailure;
      return this;
    }

    /**
     * Reports each restart and hang, on the thread that completes the futures of {@link
     * Writer#send}. A shard also restarts, with or without {@link #restartOnError}, if the failure
     * of an append has ended it. The cause of a hang is a {@link TimeoutException}. A listener that
     * throws ends the member.
     */
    public Builder onError(Consumer<ShardFailedException> listener) {
      onError = requireNonNull(listener, "onError");
      return this;
    }

    /** Makes the threads of the functions, such as virtual ones. The default makes daemons. */
    public Builder threadFactory(ThreadFactory factory) {
      threadFactory = requireNonNull(factory, "threadFactory");
      return this;
    }

    /** Returns the options. */
    public LeadOptions build() {
      return new LeadOptions(this);
    }
  }
}
