package io.quorum.client.internal;

import com.google.protobuf.MessageLite;
import io.grpc.Status;
import io.quorum.v1.BatchRequest;
import io.quorum.v1.BatchResponse;
import io.quorum.v1.KeyServiceGrpc;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedSet;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Carries the concurrent attempts of KV to one node in calls of KeyService.Batch, because gRPC's
 * work for a call is most of the cost of a Get.
 *
 * <p>An attempt leaves at once as a unary call while few calls are open, so a lone caller loses
 * nothing. Further ones wait until a call ends, or for a millisecond. Each attempt keeps a watchdog
 * of its own, and ends as its unary call would, so retries, stamps and hints know nothing of this.
 */
final class CallGatherer {
  static final int REQUEST_BYTES_MAX = 16 << 10;
  private static final int OPEN_MAX = 2;
  private static final long WAIT_MS = 1;
  private static final int BATCH_OPERATIONS_MAX = 128;
  private static final int BATCH_BYTES_MAX = 1 << 20;
  // The tags, lengths and deadline around a request.
  private static final int FRAME_BYTES = 16;
  private static final String UNSERVED =
      "the node or a proxy does not serve KeyService.Batch; upgrade the nodes first, and let"
          + " proxies pass that method";

  private final Connection connection;
  private final EventLoop.Timer timer;
  private final SequencedSet<Operation<?, ?>> waiting = new LinkedHashSet<>();
  private int open;

  CallGatherer(Connection connection) {
    this.connection = connection;
    timer = connection.cluster.loop.newTimer();
  }

  /** Acts like {@link Call#unary} under a watchdog. It calls no consumer before it returns. */
  <Q, R> UnaryCall.Attempt send(
      BatchMethod<Q, R> method,
      Q request,
      long limitMs,
      Consumer<R> onAnswer,
      Consumer<Failure> onFailure) {
    var operation = new Operation<>(method, request, limitMs, onAnswer, onFailure);
    if (open < OPEN_MAX && waiting.isEmpty()) {
      operation.sendAlone();
    } else {
      waiting.add(operation);
      if (!timer.isSet()) {
        timer.set(WAIT_MS, this::flush);
      }
    }
    return operation;
  }

  private void onCallEnded() {
    open--;
    if (!waiting.isEmpty()) {
      // The attempts that already wait in the loop join the batch.
      connection.cluster.loop.execute(this::flush);
    }
  }

  private void flush() {
    timer.cancel();
    while (!waiting.isEmpty()) {
      if (!connection.isUsable()) {
        String text = "the connection to " + connection.address + " was closed";
        waiting.removeFirst().fail(Failure.notSent(text));
      } else {
        sendBatch();
      }
    }
  }

  private void sendBatch() {
    var taken = new ArrayList<Operation<?, ?>>();
    int bytes = 0;
    while (!waiting.isEmpty()
        && taken.size() < BATCH_OPERATIONS_MAX
        && bytes + waiting.getFirst().bytes() <= BATCH_BYTES_MAX) {
      taken.add(waiting.removeFirst());
      bytes += taken.getLast().bytes();
    }
    long slackMs = Call.slackMs(connection, bytes);
    long longestMs = 1;
    var request = BatchRequest.newBuilder();
    for (Operation<?, ?> operation : taken) {
      long deadlineMs = operation.leftMs() + slackMs;
      longestMs = Math.max(longestMs, deadlineMs);
      request.addOperations(operation.wrap().setDeadlineMs((int) deadlineMs));
    }
    var batch = new OpenBatch(taken, longestMs);
    taken.forEach(operation -> operation.join(batch));
    batch.call.send(request.build());
    batch.call.halfClose();
    open++;
  }

  /** One attempt. It waits, has a call of its own, or is part of a batch. */
  private final class Operation<Q, R> implements UnaryCall.Attempt {
    private final BatchMethod<Q, R> method;
    private final Q request;
    private final long expiresAt;
    private final Consumer<R> onAnswer;
    private final Consumer<Failure> onFailure;
    private @Nullable Call<Q, R> alone;
    private @Nullable OpenBatch batch;
    private @Nullable Watchdog watchdog;
    private boolean ended;

    Operation(
        BatchMethod<Q, R> method,
        Q request,
        long limitMs,
        Consumer<R> onAnswer,
        Consumer<Failure> onFailure) {
      this.method = method;
      this.request = request;
      expiresAt = Time.now() + limitMs;
      this.onAnswer = onAnswer;
      this.onFailure = onFailure;
    }

    int bytes() {
      return FRAME_BYTES + ((MessageLite) request).getSerializedSize();
    }

    long leftMs() {
      return Math.max(1, expiresAt - Time.now());
    }

    BatchRequest.Operation.Builder wrap() {
      return method.wrap().apply(request);
    }

    void sendAlone() {
      open++;
      alone = Call.unary(connection, method.unary(), request, leftMs(), this::answer, this::fail);
      alone.expect(0, leftMs());
    }

    void join(OpenBatch joined) {
      batch = joined;
      watchdog = new Watchdog(connection, this::fail);
      watchdog.expect(0, leftMs());
    }

    void onResult(BatchResponse.Result result) {
      R answer = method.unwrap().apply(result);
      if (answer != null && Answers.isSound(answer)) {
        answer(answer);
      } else if (end(true)) {
        boolean failed = result.getError().getCode() != 0;
        onFailure.accept(failed ? BatchMethod.failureOf(result.getError()) : Answers.MALFORMED);
      }
    }

    private void answer(R answer) {
      if (end(true)) {
        onAnswer.accept(answer);
      }
    }

    void fail(Failure failure) {
      if (end(false)) {
        onFailure.accept(failure);
      }
    }

    @Override
    public Connection connection() {
      return connection;
    }

    @Override
    public boolean isSent() {
      return alone != null || batch != null;
    }

    @Override
    public void cancel() {
      var _ = end(false);
    }

    /** Returns false if the attempt had ended before. */
    private boolean end(boolean answered) {
      if (ended) {
        return false;
      }
      ended = true;
      if (alone != null) {
        alone.cancel();
        onCallEnded();
      } else if (batch != null && watchdog != null) {
        watchdog.stop();
        batch.onOperationEnded(answered);
      } else {
        waiting.remove(this);
      }
      return true;
    }
  }

  private final class OpenBatch implements Call.Listener<BatchResponse> {
    private final List<Operation<?, ?>> operations;
    private final Call<BatchRequest, BatchResponse> call;
    private int pending;
    private int results;

    OpenBatch(List<Operation<?, ?>> operations, long deadlineMs) {
      this.operations = operations;
      pending = operations.size();
      call = Call.withDeadline(connection, KeyServiceGrpc.getBatchMethod(), deadlineMs, this);
    }

    void onOperationEnded(boolean answered) {
      results += answered ? 1 : 0;
      if (--pending == 0) {
        // After the last result the node ends the stream itself, which is cheaper.
        if (results < operations.size()) {
          call.cancel();
        }
        onCallEnded();
      }
    }

    @Override
    public void onMessage(BatchResponse message) {
      call.requestNext();
      for (BatchResponse.Result result : message.getResultsList()) {
        if (!result.hasIndex() || result.getIndex() < 0 || result.getIndex() >= operations.size()) {
          call.abort(Answers.MALFORMED);
          return;
        }
        operations.get(result.getIndex()).onResult(result);
      }
    }

    @Override
    public void onEnd(@Nullable Failure status) {
      Failure failure = Call.orEarlyEnd(status);
      if (failure.code() == Status.Code.UNIMPLEMENTED) {
        // A writer would take that code for the answer to a tenant, and go on without its stamp.
        failure =
            Failure.local(Status.Code.FAILED_PRECONDITION, "", UNSERVED).with(failure.effect());
      }
      if (results > 0) {
        // A refusal says that no operation has run, which cannot be true any longer.
        failure = failure.with(Failure.Effect.UNKNOWN);
      }
      for (Operation<?, ?> operation : operations) {
        operation.fail(failure);
      }
    }
  }
}
