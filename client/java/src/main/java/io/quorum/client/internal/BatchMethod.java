package io.quorum.client.internal;

import io.grpc.MethodDescriptor;
import io.quorum.v1.BatchRequest;
import io.quorum.v1.BatchResponse;
import io.quorum.v1.CommitRequest;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.CommitServiceGrpc;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.GetKeyResponse;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A unary method that KeyService.Batch can carry.
 *
 * @param unwrap returns null unless the result has this method's response
 */
record BatchMethod<Q, R>(
    MethodDescriptor<Q, R> unary,
    Function<Q, BatchRequest.Operation.Builder> wrap,
    Function<BatchResponse.Result, @Nullable R> unwrap) {
  static final BatchMethod<GetKeyRequest, GetKeyResponse> GET =
      new BatchMethod<>(
          KeyServiceGrpc.getGetMethod(),
          request -> BatchRequest.Operation.newBuilder().setGet(request),
          result -> result.hasGet() ? result.getGet() : null);
  static final BatchMethod<TxnRequest, TxnResponse> TXN =
      new BatchMethod<>(
          KeyServiceGrpc.getTxnMethod(),
          request -> BatchRequest.Operation.newBuilder().setTxn(request),
          result -> result.hasTxn() ? result.getTxn() : null);
  static final BatchMethod<CommitRequest, CommitResponse> COMMIT =
      new BatchMethod<>(
          CommitServiceGrpc.getCommitMethod(), BatchMethod::wrapCommit, BatchMethod::unwrapCommit);

  static Failure failureOf(BatchResponse.Status error) {
    return Failure.of(
        com.google.rpc.Status.newBuilder()
            .setCode(error.getCode())
            .setMessage(error.getMessage())
            .addAllDetails(error.getDetailsList())
            .build());
  }

  private static BatchRequest.Operation.Builder wrapCommit(CommitRequest request) {
    var stamp =
        BatchRequest.Stamp.newBuilder()
            .setProducerId(request.getProducer().getProducerId())
            .setProducerEpoch(request.getProducer().getProducerEpoch())
            .setBaseSequence(request.getProducer().getBaseSequence());
    return BatchRequest.Operation.newBuilder()
        .setCommit(
            BatchRequest.Commit.newBuilder()
                .setTxn(request.getTxn())
                .setProducer(stamp)
                .setRetry(request.getRetry())
                .setCommittedOffset(request.getCommittedOffset())
                .setCommittedEpoch(request.getCommittedEpoch()));
  }

  private static @Nullable CommitResponse unwrapCommit(BatchResponse.Result result) {
    return result.hasCommit()
        ? CommitResponse.newBuilder()
            .setTxn(result.getCommit().getTxn())
            .setDuplicate(result.getCommit().getDuplicate())
            .build()
        : null;
  }
}
