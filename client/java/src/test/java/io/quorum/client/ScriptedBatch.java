package io.quorum.client;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import io.grpc.Deadline;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.StreamObserver;
import io.quorum.client.ScriptedKeys.Asked;
import io.quorum.v1.BatchRequest;
import io.quorum.v1.BatchResponse;
import io.quorum.v1.BatchResponse.Result;
import io.quorum.v1.CommitRequest;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/** Turns the operations of a Batch into attempts that a test answers like unary calls. */
final class ScriptedBatch {
  private final Asked<BatchRequest, BatchResponse> batch;
  private int results;

  ScriptedBatch(Asked<BatchRequest, BatchResponse> batch) {
    this.batch = batch;
  }

  void dealTo(ScriptedKeys keys) {
    for (int index = 0; index < batch.request().getOperationsCount(); index++) {
      BatchRequest.Operation operation = batch.request().getOperations(index);
      switch (operation.getRequestCase()) {
        case GET -> keys.gets.add(part(index, operation.getGet(), Result.Builder::setGet));
        case TXN -> keys.txns.add(part(index, operation.getTxn(), Result.Builder::setTxn));
        case COMMIT ->
            keys.commits.add(
                part(
                    index,
                    recode(operation.getCommit(), CommitRequest.parser()),
                    (result, answer) ->
                        result.setCommit(recode(answer, BatchResponse.Commit.parser()))));
        default -> throw new AssertionError(operation);
      }
    }
  }

  private <Q, R> Asked<Q, R> part(int index, Q request, BiConsumer<Result.Builder, R> setAnswer) {
    var result = Result.newBuilder().setIndex(index);
    var answers =
        new StreamObserver<R>() {
          @Override
          public void onNext(R answer) {
            setAnswer.accept(result, answer);
          }

          @Override
          public void onError(Throwable error) {
            var status = StatusProto.fromThrowable(error);
            send(result.setError(recode(status, BatchResponse.Status.parser())));
          }

          @Override
          public void onCompleted() {
            send(result);
          }
        };
    int deadlineMs = batch.request().getOperations(index).getDeadlineMs();
    return new Asked<>(
        batch.node(), request, answers, Deadline.after(deadlineMs, TimeUnit.MILLISECONDS));
  }

  private synchronized void send(Result.Builder result) {
    batch.answers().onNext(BatchResponse.newBuilder().addResults(result).build());
    if (++results == batch.request().getOperationsCount()) {
      batch.answers().onCompleted();
    }
  }

  private static <T> T recode(MessageLite message, Parser<T> parser) {
    try {
      return parser.parseFrom(message.toByteString());
    } catch (InvalidProtocolBufferException e) {
      throw new AssertionError(e);
    }
  }
}
