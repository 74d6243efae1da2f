package io.quorum.client;

import io.grpc.Status;
import java.util.Map;

/** The lock was lost while its function ran, so another holder may have overlapped with it. */
public final class LockLostException extends QuorumException {
  private static final long serialVersionUID = 1;

  /** Takes the values of the accessors. */
  public LockLostException(
      String message, Status.Code code, String reason, Map<String, String> metadata) {
    super(message, code, reason, metadata);
  }
}
