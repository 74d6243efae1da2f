package io.quorum.client;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.quorum.client.internal.Checks;
import io.quorum.v1.TxnRequest;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** Conditions and writes on the keys of one partition, at most 128 together. It is immutable. */
public final class Txn {
  private final TxnRequest request;

  private Txn(TxnRequest request) {
    this.request = request;
  }

  /** Returns an empty builder. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns the request for KeyService, without a topic. */
  public TxnRequest toRequest() {
    return request;
  }

  /** A bad value throws {@link IllegalArgumentException}. A builder belongs to one thread. */
  public static final class Builder {
    private final TxnRequest.Builder request = TxnRequest.newBuilder();

    private Builder() {}

    /**
     * Requires that the key has this {@link KV.Entry#version}. Null or "" acts like {@link
     * #ifAbsent}.
     */
    public Builder ifVersion(ByteString key, @Nullable String version) {
      if (version == null || version.isEmpty()) {
        return ifAbsent(key);
      }
      request.addConditions(on(key).setIfVersion(Checks.name("version", version)));
      return this;
    }

    /** Requires the version of a key in UTF-8. */
    public Builder ifVersion(String key, @Nullable String version) {
      return ifVersion(Checks.utf8("key", key), version);
    }

    /**
     * Requires that the key has this value, which must not be empty. Null acts like {@link
     * #ifAbsent}.
     */
    public Builder ifValue(ByteString key, @Nullable ByteString value) {
      if (value == null) {
        return ifAbsent(key);
      }
      request.addConditions(on(key).setIfBinaryValue(Checks.notEmpty("ifValue", value)));
      return this;
    }

    /** Requires the value of a key, both in UTF-8. */
    public Builder ifValue(String key, @Nullable String value) {
      return ifValue(
          Checks.utf8("key", key), value == null ? null : ByteString.copyFromUtf8(value));
    }

    /** Requires that the key has no value. */
    public Builder ifAbsent(ByteString key) {
      request.addConditions(on(key).setIfAbsent(true));
      return this;
    }

    /** Requires that a key in UTF-8 has no value. */
    public Builder ifAbsent(String key) {
      return ifAbsent(Checks.utf8("key", key));
    }

    /** Sets a key, and makes it permanent. */
    public Builder put(ByteString key, ByteString value) {
      request.addPuts(newPut(key, value));
      return this;
    }

    /** Sets a key to a value, both in UTF-8. */
    public Builder put(String key, String value) {
      return put(Checks.utf8("key", key), Checks.utf8("value", value));
    }

    /** Sets a key with a TTL; see {@link WriteOptions.Builder#ttl}. */
    public Builder put(ByteString key, ByteString value, Duration ttl) {
      var put = newPut(key, value);
      put.getTtlBuilder().setSeconds(Checks.ttl(ttl).toSeconds()).setNanos(ttl.toNanosPart());
      request.addPuts(put);
      return this;
    }

    /** Sets a key in UTF-8 with a TTL. */
    public Builder put(String key, String value, Duration ttl) {
      return put(Checks.utf8("key", key), Checks.utf8("value", value), ttl);
    }

    /** Deletes a key. */
    public Builder delete(ByteString key) {
      request.addDeletes(TxnRequest.Delete.newBuilder().setBinaryKey(requireNonNull(key, "key")));
      return this;
    }

    /** Deletes a key in UTF-8. */
    public Builder delete(String key) {
      return delete(Checks.utf8("key", key));
    }

    /** Returns the Txn, which needs at least one write. */
    public Txn build() {
      if (request.getPutsCount() + request.getDeletesCount() == 0) {
        throw new IllegalArgumentException("a Txn needs at least one put or delete");
      }
      return new Txn(request.build());
    }

    private static TxnRequest.Condition.Builder on(ByteString key) {
      return TxnRequest.Condition.newBuilder().setBinaryKey(requireNonNull(key, "key"));
    }

    private static TxnRequest.Put.Builder newPut(ByteString key, ByteString value) {
      return TxnRequest.Put.newBuilder()
          .setBinaryKey(Checks.notEmpty("key", key))
          .setBinaryValue(requireNonNull(value, "value"));
    }
  }
}
