package io.quorum.client.internal;

import io.grpc.Status;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.LockRequest;
import io.quorum.v1.LockResponse;

/** One step of a lock's waiter or holder, with all its attempts. */
final class LockCall extends UnaryCall<LockRequest, LockResponse> {
  private final LockRequest step;
  private final long began;
  private final long dueMs;
  private long sentAt;

  /** {@code began} is the start of the user's call, which decides its place in the queue. */
  LockCall(Cluster cluster, LockRequest step, long began, long attemptMs, long dueMs) {
    super(cluster, KeyServiceGrpc.getLockMethod(), attemptMs);
    this.step = step;
    this.began = began;
    this.dueMs = dueMs;
  }

  /** The lease counts from the last attempt. */
  long leaseEnd(LockResponse answer) {
    return sentAt + Time.millis(answer.getHeld().getValidFor());
  }

  @Override
  LockRequest request(String clusterId, com.google.protobuf.Duration timeout) {
    sentAt = Time.now();
    return step.toBuilder()
        .setWaited(Time.duration(sentAt - began))
        .setClusterId(clusterId)
        .setTimeout(timeout)
        .build();
  }

  @Override
  long dueMs() {
    return dueMs;
  }

  @Override
  boolean isChange() {
    return true;
  }

  @Override
  boolean isInDoubtAfter(Failure failure) {
    // The node would have found an earlier attempt by its nonce.
    return !failure.is("CONDITION_FAILED")
        && (failure.code() == Status.Code.UNIMPLEMENTED
            ? isInDoubt()
            : super.isInDoubtAfter(failure));
  }
}
