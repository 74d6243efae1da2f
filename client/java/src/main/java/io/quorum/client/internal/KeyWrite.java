package io.quorum.client.internal;

import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.quorum.v1.CommitRequest;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.CommitServiceGrpc;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.ProducerStamp;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import org.jspecify.annotations.Nullable;

/** One write of keys with all its attempts; commit.proto has the rules for its outcome. */
abstract class KeyWrite<Q, R> extends UnaryCall<Q, R> {
  final TxnRequest txn;

  private KeyWrite(Cluster cluster, MethodDescriptor<Q, R> method, TxnRequest txn, long attemptMs) {
    super(cluster, method, attemptMs);
    this.txn = txn;
  }

  /** Makes the call from a user's thread. It sends nothing if the outcome could only be unknown. */
  final R awaitUntil(long deadline) {
    if (Thread.currentThread().isInterrupted()) {
      throw Failure.interrupted().toRefusal();
    } else if (Time.now() >= deadline) {
      throw Failure.timedOut().toRefusal();
    }
    return await(deadline - Time.now());
  }

  @Override
  final boolean isChange() {
    return true;
  }

  @Override
  boolean isInDoubtAfter(Failure failure) {
    boolean unserved = failure.code() == Status.Code.UNIMPLEMENTED && failure.reason().isEmpty();
    return isInDoubt() || (failure.effect() == Failure.Effect.UNKNOWN && !unserved);
  }

  final @Nullable Failure checkEntries(TxnResponse answer) {
    boolean whole = answer.getEntriesCount() >= txn.getPutsCount();
    return whole ? null : Failure.lost("the response lacks an entry");
  }

  /** A Txn without a stamp of the client, so each attempt is a write of its own. */
  static final class Plain extends KeyWrite<TxnRequest, TxnResponse> {
    private final boolean idempotent;
    private long sentAt;

    Plain(Cluster cluster, TxnRequest txn, long attemptMs, boolean idempotent) {
      super(cluster, KeyServiceGrpc.getTxnMethod(), txn, attemptMs);
      this.idempotent = idempotent;
    }

    /** The time of the last attempt, from which its TTL counts. */
    long sentAt() {
      return sentAt;
    }

    @Override
    TxnRequest request(String clusterId, com.google.protobuf.Duration timeout) {
      sentAt = Time.now();
      return txn.toBuilder().setClusterId(clusterId).setTimeout(timeout).build();
    }

    @Override
    @Nullable Failure failureIn(TxnResponse answer) {
      return checkEntries(answer);
    }

    @Override
    boolean mayRetry(Failure failure) {
      return idempotent || !isInDoubt();
    }
  }

  /** A Commit, of whose attempts at most one is stored. */
  static final class Stamped extends KeyWrite<CommitRequest, CommitResponse> {
    private final ProducerStamp stamp;

    Stamped(Cluster cluster, TxnRequest txn, long attemptMs, ProducerStamp stamp) {
      super(cluster, CommitServiceGrpc.getCommitMethod(), txn, attemptMs);
      this.stamp = stamp;
    }

    @Override
    CommitRequest request(String clusterId, com.google.protobuf.Duration timeout) {
      return CommitRequest.newBuilder()
          .setTxn(txn.toBuilder().setClusterId(clusterId).setTimeout(timeout))
          .setProducer(stamp)
          .setRetry(isInDoubt())
          .build();
    }

    @Override
    @Nullable Failure failureIn(CommitResponse answer) {
      if (answer.getDuplicate() && !isInDoubt()) {
        String text = "another writer has used this client's producer id";
        return Failure.local(Status.Code.FAILED_PRECONDITION, "OUT_OF_ORDER_SEQUENCE", text);
      }
      return checkEntries(answer.getTxn());
    }

    @Override
    boolean isInDoubtAfter(Failure failure) {
      // The node answers COMMIT_UNKNOWN instead, if an earlier attempt could still commit.
      return !failure.is("CONDITION_FAILED") && super.isInDoubtAfter(failure);
    }

    @Override
    boolean mayRetry(Failure failure) {
      return !"true".equals(failure.metadata().get("final"));
    }
  }
}
