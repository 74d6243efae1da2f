package io.quorum.client;

import io.grpc.Status;
import java.util.Map;

/** A condition was false, so nothing was written. Get the key, and decide again. */
public final class ConflictException extends RefusedException {
  private static final long serialVersionUID = 1;

  /** Takes the values of the accessors. */
  public ConflictException(
      String message, Status.Code code, String reason, Map<String, String> metadata) {
    super(message, code, reason, metadata);
  }
}
