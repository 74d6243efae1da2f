package io.quorum.client;

import io.grpc.Status;
import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;

/** The failure of a call, after the library has made all retries that are safe. */
public abstract class QuorumException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final Status.Code code;
  private final String reason;
  private final TreeMap<String, String> metadata;

  QuorumException(String message, Status.Code code, String reason, Map<String, String> metadata) {
    super(message);
    this.code = code;
    this.reason = reason;
    this.metadata = new TreeMap<>(metadata);
  }

  /** Returns the status code of gRPC. */
  public Status.Code code() {
    return code;
  }

  /** Returns the reason that a node gave, such as {@code OFFSET_MISMATCH}, or "" if none did. */
  public String reason() {
    return reason;
  }

  /** Returns the facts that belong to the reason, such as {@code log_end}; see error.proto. */
  public Map<String, String> metadata() {
    return Collections.unmodifiableMap(metadata);
  }
}
