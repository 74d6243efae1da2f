package io.quorum.client;

import com.google.protobuf.ByteString;
import io.quorum.client.internal.Checks;
import java.time.Duration;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The immutable options of {@link KV#put} and {@link KV#delete}: one condition, and a TTL. */
public final class WriteOptions {
  private final Function<ByteString, Txn.Builder> condition;
  private final @Nullable Duration ttl;

  private WriteOptions(Builder builder) {
    condition = builder.condition != null ? builder.condition : key -> Txn.builder();
    ttl = builder.ttl;
  }

  /** Returns a builder without a condition or a TTL. */
  public static Builder builder() {
    return new Builder();
  }

  Txn put(ByteString key, ByteString value) {
    Txn.Builder txn = condition.apply(key);
    return (ttl == null ? txn.put(key, value) : txn.put(key, value, ttl)).build();
  }

  Txn delete(ByteString key) {
    if (ttl != null) {
      throw new IllegalArgumentException("a delete takes no ttl");
    }
    return condition.apply(key).delete(key).build();
  }

  /** A bad value throws {@link IllegalArgumentException}. A builder belongs to one thread. */
  public static final class Builder {
    private @Nullable Function<ByteString, Txn.Builder> condition;
    private @Nullable Duration ttl;

    private Builder() {}

    /**
     * Requires that the key has this {@link KV.Entry#version}. Null or "" acts like {@link
     * #ifAbsent}.
     */
    public Builder ifVersion(@Nullable String version) {
      return require(key -> Txn.builder().ifVersion(key, version));
    }

    /**
     * Requires that the key has this value, which must not be empty. Null acts like {@link
     * #ifAbsent}.
     */
    public Builder ifValue(@Nullable ByteString value) {
      return require(key -> Txn.builder().ifValue(key, value));
    }

    /** Requires a value in UTF-8. */
    public Builder ifValue(@Nullable String value) {
      return ifValue(value == null ? null : ByteString.copyFromUtf8(value));
    }

    /** Requires that the key has no value. */
    public Builder ifAbsent() {
      return require(key -> Txn.builder().ifAbsent(key));
    }

    /**
     * Lets the key expire unless it is written again within this time, from 1 s to 24 h. Count it
     * from the start of the call. The topic needs {@code key.leases=true}.
     */
    public Builder ttl(Duration ttl) {
      this.ttl = Checks.ttl(ttl);
      return this;
    }

    /** Returns the options. */
    public WriteOptions build() {
      return new WriteOptions(this);
    }

    private Builder require(Function<ByteString, Txn.Builder> only) {
      if (condition != null) {
        throw new IllegalArgumentException("a write takes one condition; a Txn takes several");
      }
      // A bad condition throws here, and not at the write.
      var _ = only.apply(ByteString.EMPTY);
      condition = only;
      return this;
    }
  }
}
