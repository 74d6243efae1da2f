package io.quorum.client;

import io.grpc.Status;
import java.util.Map;

/** The call has changed nothing, and never will. A refused append is not in the log. */
public class RefusedException extends QuorumException {
  private static final long serialVersionUID = 1;

  /** Takes the values of the accessors. */
  public RefusedException(
      String message, Status.Code code, String reason, Map<String, String> metadata) {
    super(message, code, reason, metadata);
  }
}
