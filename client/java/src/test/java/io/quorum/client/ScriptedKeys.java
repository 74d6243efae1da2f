package io.quorum.client;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import io.quorum.v1.BatchRequest;
import io.quorum.v1.BatchResponse;
import io.quorum.v1.CommitRequest;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.CommitServiceGrpc;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.GetKeyResponse;
import io.quorum.v1.HistoryRequest;
import io.quorum.v1.HistoryResponse;
import io.quorum.v1.HistoryServiceGrpc;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.ListRequest;
import io.quorum.v1.ListResponse;
import io.quorum.v1.LockRequest;
import io.quorum.v1.LockResponse;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import io.quorum.v1.WatchRequest;
import io.quorum.v1.WatchResponse;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** KeyService and CommitService, which the test answers by hand. Several nodes may share it. */
final class ScriptedKeys {
  /** One attempt, and the id of the node that has it. */
  record Asked<Q, R>(int node, Q request, StreamObserver<R> answers, @Nullable Deadline deadline) {
    void reply(R answer) {
      ScriptedNode.reply(answers, answer);
    }

    void refuse(String reason) {
      fail(reason, Map.of("outcome", "refused"));
    }

    void fail(String reason, Map<String, String> metadata) {
      answers.onError(StatusProto.toStatusException(ScriptedNode.status(reason, metadata)));
    }

    void fail(Status status) {
      answers.onError(status.asException());
    }
  }

  // The leaders of the first partitions in a topic's description. Null denies the description.
  volatile @Nullable List<Integer> leaders = List.of();
  // Unless a test holds the batches, their operations appear in the queues of the unary calls.
  volatile boolean holdsBatches;
  final BlockingQueue<Asked<BatchRequest, BatchResponse>> batches = new LinkedBlockingQueue<>();
  final AtomicInteger descriptions = new AtomicInteger();
  final AtomicInteger producers = new AtomicInteger();
  final BlockingQueue<Asked<GetKeyRequest, GetKeyResponse>> gets = new LinkedBlockingQueue<>();
  final BlockingQueue<Asked<ListRequest, ListResponse>> lists = new LinkedBlockingQueue<>();
  final BlockingQueue<Asked<TxnRequest, TxnResponse>> txns = new LinkedBlockingQueue<>();
  final BlockingQueue<Asked<WatchRequest, WatchResponse>> watches = new LinkedBlockingQueue<>();
  final BlockingQueue<Asked<CommitRequest, CommitResponse>> commits = new LinkedBlockingQueue<>();
  final BlockingQueue<Asked<HistoryRequest, HistoryResponse>> histories =
      new LinkedBlockingQueue<>();
  final BlockingQueue<Asked<LockRequest, LockResponse>> locks = new LinkedBlockingQueue<>();

  static TxnResponse written(long offset) {
    var entry =
        KeyEntry.newBuilder().setBinaryKey(copyFromUtf8("k")).setLeaderEpoch(3).setOffset(offset);
    return TxnResponse.newBuilder().setTopicId(7).addEntries(entry).build();
  }

  /** Answers a Lock with a hold whose value is the nonce. */
  static void hold(Asked<LockRequest, LockResponse> asked, long offset) {
    var answer = LockResponse.newBuilder().setTicket("held").setTopicId(7);
    long millis = asked.request().getTtl().getSeconds() * 900;
    var held = answer.getHeldBuilder().setLeaderEpoch(3).setOffset(offset);
    held.setValue(asked.request().getNonce());
    held.getValidForBuilder().setSeconds(millis / 1000).setNanos((int) (millis % 1000) * 1_000_000);
    asked.reply(answer.build());
  }

  /** Makes a call in a thread of its own, because the common pool may have only one. */
  static <T> Future<T> start(Callable<T> call) {
    var task = new FutureTask<>(call);
    var thread = new Thread(task);
    thread.setDaemon(true);
    thread.start();
    return task;
  }

  static <T extends Throwable> T failure(Class<T> type, Future<?> future) {
    return assertInstanceOf(type, assertThrows(ExecutionException.class, future::get).getCause());
  }

  KeyServiceGrpc.KeyServiceImplBase keyService(int node) {
    return new KeyServiceGrpc.KeyServiceImplBase() {
      @Override
      public void get(GetKeyRequest request, StreamObserver<GetKeyResponse> answers) {
        gets.add(asked(node, request, answers));
      }

      @Override
      public void batch(BatchRequest request, StreamObserver<BatchResponse> answers) {
        var batch = asked(node, request, answers);
        if (holdsBatches) {
          batches.add(batch);
        } else {
          new ScriptedBatch(batch).dealTo(ScriptedKeys.this);
        }
      }

      @Override
      public void list(ListRequest request, StreamObserver<ListResponse> answers) {
        lists.add(asked(node, request, answers));
      }

      @Override
      public void txn(TxnRequest request, StreamObserver<TxnResponse> answers) {
        txns.add(asked(node, request, answers));
      }

      @Override
      public void lock(LockRequest request, StreamObserver<LockResponse> answers) {
        locks.add(asked(node, request, answers));
      }

      @Override
      public void watch(WatchRequest request, StreamObserver<WatchResponse> answers) {
        watches.add(asked(node, request, answers));
      }
    };
  }

  HistoryServiceGrpc.HistoryServiceImplBase historyService(int node) {
    return new HistoryServiceGrpc.HistoryServiceImplBase() {
      @Override
      public void history(HistoryRequest request, StreamObserver<HistoryResponse> answers) {
        histories.add(asked(node, request, answers));
      }
    };
  }

  CommitServiceGrpc.CommitServiceImplBase commitService(int node) {
    return new CommitServiceGrpc.CommitServiceImplBase() {
      @Override
      public void commit(CommitRequest request, StreamObserver<CommitResponse> answers) {
        commits.add(asked(node, request, answers));
      }
    };
  }

  private static <Q, R> Asked<Q, R> asked(int node, Q request, StreamObserver<R> answers) {
    // With a handler, a late answer is dropped instead of throwing.
    ((ServerCallStreamObserver<R>) answers).setOnCancelHandler(() -> {});
    return new Asked<>(node, request, answers, Context.current().getDeadline());
  }
}
