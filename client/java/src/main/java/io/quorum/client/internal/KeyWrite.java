package io.quorum.client.internal;

import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.quorum.v1.CommitRequest;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.CommitServiceGrpc;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.ProducerStamp;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** One write of keys with all its attempts; commit.proto has the rules for its outcome. */
abstract class KeyWrite<Q, R> extends UnaryCall<Q, R> {
  final TxnRequest txn;

  private KeyWrite(Cluster cluster, MethodDescriptor<Q, R> method, TxnRequest txn, long attemptMs) {
    super(cluster, method, attemptMs);
    this.txn = txn;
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
    boolean whole = answer.getEntriesCount() >= txn.getPutsCount() + txn.getDeletesCount();
    return whole ? null : Failure.lost("the response lacks an entry");
  }

  /** A Txn without a stamp of the client, so each attempt is a write of its own. */
  static final class Plain extends KeyWrite<TxnRequest, TxnResponse> {
    Plain(Cluster cluster, TxnRequest txn, long attemptMs) {
      super(cluster, KeyServiceGrpc.getTxnMethod(), txn, attemptMs);
    }

    @Override
    TxnRequest request(String clusterId, com.google.protobuf.Duration timeout) {
      return txn.toBuilder().setClusterId(clusterId).setTimeout(timeout).build();
    }

    @Override
    @Nullable Failure failureIn(TxnResponse answer) {
      return checkEntries(answer);
    }

    @Override
    boolean mayRetry(Failure failure) {
      return !isInDoubt();
    }
  }

  /** A Commit, of whose attempts at most one is stored. */
  static final class Stamped extends KeyWrite<CommitRequest, CommitResponse> {
    private final ProducerStamp stamp;
    // No attempt can lie below this write, so a full producer table can still judge a retry.
    private final KeyEntry earlier;
    // Valid once the call has ended.
    boolean stampWasUsed;

    Stamped(
        Cluster cluster, TxnRequest txn, long attemptMs, ProducerStamp stamp, KeyEntry earlier) {
      super(cluster, CommitServiceGrpc.getCommitMethod(), txn, attemptMs);
      this.stamp = stamp;
      this.earlier = earlier;
    }

    @Override
    CommitRequest request(String clusterId, com.google.protobuf.Duration timeout) {
      return CommitRequest.newBuilder()
          .setTxn(txn.toBuilder().setClusterId(clusterId).setTimeout(timeout))
          .setProducer(stamp)
          .setRetry(isInDoubt())
          .setCommittedOffset(earlier.getOffset())
          .setCommittedEpoch(earlier.getLeaderEpoch())
          .build();
    }

    @Override
    @Nullable Failure failureIn(CommitResponse answer) {
      if (answer.getDuplicate() && !isInDoubt()) {
        // Success would be unsafe: two clones of a machine share an id, and both would win.
        stampWasUsed = true;
        String text =
            "the write's stamp was already stored, so a proxy has repeated the call, or another"
                + " writer has this producer id; read the key, and turn off the proxy's retries";
        return new Failure(
            Status.Code.UNAVAILABLE,
            "COMMIT_UNKNOWN",
            text,
            Map.of("final", "true"),
            0,
            Failure.Effect.UNKNOWN);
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
