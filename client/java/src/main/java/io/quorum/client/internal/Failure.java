package io.quorum.client.internal;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import io.quorum.client.ConflictException;
import io.quorum.client.FencedException;
import io.quorum.client.MemberReplacedException;
import io.quorum.client.QuorumException;
import io.quorum.client.RefusedException;
import io.quorum.client.UnknownOutcomeException;
import java.lang.System.Logger.Level;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/**
 * The failure of one attempt, or of a whole call. It is an immutable value, so that the exception
 * can be made in the thread that throws it.
 *
 * @param reason the reason of error.proto, or "" if no node has answered
 * @param retryDelayMs the wait that the node asks for
 */
record Failure(
    Status.Code code,
    String reason,
    String message,
    Map<String, String> metadata,
    long retryDelayMs,
    Effect effect) {
  /** The possible effect of the attempt on the log. */
  enum Effect {
    NOT_SENT,
    REFUSED,
    UNKNOWN
  }

  private static final String DOMAIN = "quorum.v1";
  private static final String OTHER_CLUSTER = "INCONSISTENT_CLUSTER_ID";
  private static final Map<String, String> SETUP = Map.of("cause", "client_setup");
  // docs/client-contract.md, "Retries", has these lists. Proxies end streams with any such code.
  private static final Set<Status.Code> LOST =
      EnumSet.of(
          Status.Code.UNAVAILABLE,
          Status.Code.DEADLINE_EXCEEDED,
          Status.Code.CANCELLED,
          Status.Code.INTERNAL,
          Status.Code.UNKNOWN);
  private static final Set<String> RETRY_LATER =
      Set.of("THROTTLED", "STORAGE_FULL", "CREDENTIAL_EXPIRED");
  private static final Set<String> RETRY_ELSEWHERE =
      Set.of(
          "NOT_LEADER",
          "LEADER_NOT_AVAILABLE",
          "SHUTTING_DOWN",
          "REPLICA_BEHIND",
          "STORAGE_FAILED",
          "WRONG_PORT",
          "MEMBER_EXPIRED",
          "REQUEST_TIMED_OUT",
          "COMMIT_UNKNOWN",
          "INTERNAL",
          OTHER_CLUSTER);

  /** A failure that the client itself has found, without sending anything. */
  static Failure local(Status.Code code, String reason, String message) {
    return new Failure(code, reason, message, Map.of(), 0, Effect.NOT_SENT);
  }

  static Failure notSent(String message) {
    return local(Status.Code.UNAVAILABLE, "", message);
  }

  static Failure lost(String message) {
    return notSent(message).with(Effect.UNKNOWN);
  }

  static Failure timedOut() {
    return local(Status.Code.DEADLINE_EXCEEDED, "", "timed out").with(Effect.UNKNOWN);
  }

  static Failure interrupted() {
    return local(Status.Code.CANCELLED, "", "the thread was interrupted");
  }

  /** The log lacks the records at a reader's position. */
  static Failure gone(String message) {
    return local(Status.Code.OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE", message);
  }

  static Failure closed(String what) {
    return local(Status.Code.CANCELLED, "", "the " + what + " is closed");
  }

  static Failure unserved(String method, String cause) {
    String advice = "upgrade the nodes before this library, and let proxies pass the call";
    return local(
        Status.Code.UNIMPLEMENTED,
        "",
        "%s is not served (%s); %s".formatted(method, cause, advice));
  }

  /** gRPC cannot make a channel. {@link Cluster} decides whether that is permanent. */
  static Failure misconfigured(Throwable cause) {
    String advice =
        cause instanceof IllegalArgumentException
            ? ""
            : "; check that grpc-netty-shaded is present, and that gRPC's jars have one version";
    return new Failure(Status.Code.UNAVAILABLE, "", cause + advice, SETUP, 0, Effect.NOT_SENT);
  }

  static Failure otherCluster(String message) {
    return local(Status.Code.FAILED_PRECONDITION, OTHER_CLUSTER, message);
  }

  /**
   * Decodes a made-up error. The first one makes protobuf build its descriptors, which takes a
   * second on a busy machine. The loop must not do that, because a failover often brings the first
   * error of a process.
   */
  static void warmUp() {
    var info = ErrorInfo.newBuilder().setDomain(DOMAIN).putMetadata("outcome", "refused");
    var status =
        com.google.rpc.Status.newBuilder()
            .setCode(Status.Code.UNAVAILABLE.value())
            .addDetails(Any.pack(info.build()))
            .addDetails(Any.pack(RetryInfo.getDefaultInstance()));
    var error = StatusProto.toStatusException(status.build());
    var _ = of(error.getStatus(), Objects.requireNonNull(error.getTrailers()));
  }

  /** Reverses {@link #toRefusal} for a failure that the client itself has found. */
  static Failure of(RefusedException refusal) {
    String message = Objects.toString(refusal.getMessage()).replaceFirst("^[A-Z_]+: ", "");
    return local(refusal.code(), refusal.reason(), message);
  }

  static Failure of(Status status, Metadata trailers) {
    com.google.rpc.Status.Builder details;
    try {
      details = StatusProto.fromStatusAndTrailers(status, trailers).toBuilder();
    } catch (IllegalArgumentException malformed) {
      details = com.google.rpc.Status.newBuilder().setCode(status.getCode().value());
    }
    String message = Objects.toString(status.getDescription(), "");
    // Only the cause tells a refused connection from a wrong certificate.
    Throwable cause = status.getCause();
    if (cause instanceof LinkageError) {
      return misconfigured(cause).with(Effect.UNKNOWN);
    }
    return of(details.setMessage(cause == null ? message : message + ": " + cause).build());
  }

  static Failure of(com.google.rpc.Status status) {
    ErrorInfo info = ErrorInfo.getDefaultInstance();
    long retryDelayMs = 0;
    for (Any detail : status.getDetailsList()) {
      try {
        if (detail.is(RetryInfo.class)) {
          retryDelayMs = Time.millis(detail.unpack(RetryInfo.class).getRetryDelay());
        } else if (detail.is(ErrorInfo.class)
            && detail.unpack(ErrorInfo.class).getDomain().equals(DOMAIN)) {
          info = detail.unpack(ErrorInfo.class);
        }
      } catch (InvalidProtocolBufferException e) {
        Log.write(Level.DEBUG, "ignoring a malformed detail of an error", e);
      }
    }
    // A status code alone proves nothing, because a proxy may have sent it.
    boolean refused = info.getMetadataOrDefault("outcome", "").equals("refused");
    return new Failure(
        Status.fromCodeValue(status.getCode()).getCode(),
        info.getReason(),
        status.getMessage(),
        info.getMetadataMap(),
        retryDelayMs,
        refused ? Effect.REFUSED : Effect.UNKNOWN);
  }

  Failure with(Effect newEffect) {
    return new Failure(code, reason, message, metadata, retryDelayMs, newEffect);
  }

  /** Adds the partition that has failed. */
  Failure at(String topic, int partition) {
    var facts = new HashMap<>(metadata);
    facts.put("topic", topic);
    facts.put("partition", Integer.toString(partition));
    return new Failure(code, reason, message, facts, retryDelayMs, effect);
  }

  boolean is(String someReason) {
    return reason.equals(someReason);
  }

  /** Returns a number of the metadata, or -1. */
  long number(String key) {
    return number(metadata, key);
  }

  static long number(Map<String, String> metadata, String key) {
    String text = metadata.getOrDefault(key, "");
    return text.matches("\\d{1,18}") ? Long.parseLong(text) : -1;
  }

  /** Whether the log may have, or may yet get, the batch of an attempt that has failed so. */
  boolean mayHaveStored(long sequence) {
    // A higher expectation means that the log holds these numbers, in a batch that it has
    // forgotten.
    return effect == Effect.UNKNOWN
        || (is("OUT_OF_ORDER_SEQUENCE") && number("expected_sequence") > sequence);
  }

  boolean isRetryable() {
    return blamesNode() || RETRY_LATER.contains(reason);
  }

  /** Whether another node may do better. */
  boolean blamesNode() {
    return reason.isEmpty()
        ? LOST.contains(code)
        : RETRY_ELSEWHERE.contains(reason) && !isOtherCluster();
  }

  boolean isMisconfigured() {
    return metadata.equals(SETUP);
  }

  /** Whether the client itself has found that an address leads to another cluster. */
  boolean isOtherCluster() {
    return is(OTHER_CLUSTER) && effect == Effect.NOT_SENT;
  }

  QuorumException toException() {
    return effect == Effect.UNKNOWN
        ? new UnknownOutcomeException(
            "the outcome is unknown, after " + this, code, reason, metadata)
        : toRefusal();
  }

  /** Returns the exception of a call that changes nothing. */
  RefusedException toRefusal() {
    return switch (reason) {
      case "PRODUCER_FENCED" -> new FencedException(toString(), code, reason, metadata);
      case "MEMBER_REPLACED" -> new MemberReplacedException(toString(), code, reason, metadata);
      case "CONDITION_FAILED" -> new ConflictException(toString(), code, reason, metadata);
      default -> new RefusedException(toString(), code, reason, metadata);
    };
  }

  @Override
  public String toString() {
    return (reason.isEmpty() ? code : reason) + ": " + message;
  }
}
