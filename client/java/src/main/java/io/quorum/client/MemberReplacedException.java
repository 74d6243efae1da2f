package io.quorum.client;

import io.grpc.Status;
import java.util.Map;

/** A newer instance has joined with the same member id, so this one must not join again. */
public final class MemberReplacedException extends RefusedException {
  private static final long serialVersionUID = 1;

  /** Takes the values of the accessors. */
  public MemberReplacedException(
      String message, Status.Code code, String reason, Map<String, String> metadata) {
    super(message, code, reason, metadata);
  }
}
