package io.quorum.client;

import io.grpc.Status;
import java.util.Map;

/** The change may have been made, or may still be made. Read before you try it again. */
public final class UnknownOutcomeException extends QuorumException {
  private static final long serialVersionUID = 1;

  /** Takes the values of the accessors. */
  public UnknownOutcomeException(
      String message, Status.Code code, String reason, Map<String, String> metadata) {
    super(message, code, reason, metadata);
  }
}
