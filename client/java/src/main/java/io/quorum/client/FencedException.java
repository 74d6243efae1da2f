package io.quorum.client;

import io.grpc.Status;
import java.util.Map;

/** The shard is lost, so it refuses this append and all later ones. */
public final class FencedException extends RefusedException {
  private static final long serialVersionUID = 1;

  /** Takes the values of the accessors. */
  public FencedException(
      String message, Status.Code code, String reason, Map<String, String> metadata) {
    super(message, code, reason, metadata);
  }
}
