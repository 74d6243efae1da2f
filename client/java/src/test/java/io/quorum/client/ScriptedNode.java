package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.protobuf.Any;
import com.google.rpc.ErrorInfo;
import io.grpc.Attributes;
import io.grpc.Server;
import io.grpc.ServerTransportFilter;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import io.quorum.v1.AdminServiceGrpc;
import io.quorum.v1.AppendBatchRequest;
import io.quorum.v1.AppendBatchResponse;
import io.quorum.v1.ConsumeRequest;
import io.quorum.v1.ConsumeResponse;
import io.quorum.v1.DescribeClusterRequest;
import io.quorum.v1.DescribeClusterResponse;
import io.quorum.v1.DescribeTopicRequest;
import io.quorum.v1.DescribeTopicResponse;
import io.quorum.v1.GetRequest;
import io.quorum.v1.GetResponse;
import io.quorum.v1.InitProducerRequest;
import io.quorum.v1.InitProducerResponse;
import io.quorum.v1.LeadRequest;
import io.quorum.v1.LeadResponse;
import io.quorum.v1.LeadServiceGrpc;
import io.quorum.v1.ListOffsetsRequest;
import io.quorum.v1.ListOffsetsResponse;
import io.quorum.v1.LogServiceGrpc;
import io.quorum.v1.ProducerStamp;
import io.quorum.v1.TailManyRequest;
import io.quorum.v1.TailManyResponse;
import io.quorum.v1.TailResponse;
import io.quorum.v1.TopicDescription;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A node on loopback whose appends, gets, tails and members' streams the test answers by hand. */
final class ScriptedNode implements AutoCloseable {
  /** One request, with the means to answer it. */
  record Exchange<Q, R>(Q request, StreamObserver<R> answers, boolean unary) {}

  /** A request with one batch, or with several that get the same outcome. */
  record Batch(Exchange<AppendBatchRequest, AppendBatchResponse> exchange) {
    AppendBatchRequest.Partition sent() {
      return exchange.request().getTopics(0).getPartitions(0);
    }

    /** The epoch, the sequence and the keys. */
    String summary() {
      ProducerStamp stamp = sent().getProducer();
      var keys = sent().getRecordsList().stream().map(record -> record.getKey().toStringUtf8());
      return "%d/%d/%d %s"
          .formatted(
              stamp.getProducerId(),
              stamp.getProducerEpoch(),
              stamp.getBaseSequence(),
              keys.toList());
    }

    void commit(long offset) {
      var committed =
          AppendBatchResponse.Committed.newBuilder().setBaseOffset(offset).setLeaderId(1);
      answer(AppendBatchResponse.Partition.newBuilder().setCommitted(committed));
    }

    void refuse(String reason) {
      refuse(status(reason));
    }

    void refuse(com.google.rpc.Status status) {
      answer(AppendBatchResponse.Partition.newBuilder().setRefused(status));
    }

    /** Fails as a proxy does. */
    void lose() {
      exchange.answers().onError(Status.INTERNAL.asException());
    }

    private void answer(AppendBatchResponse.Partition.Builder outcome) {
      var topic = AppendBatchResponse.Topic.newBuilder().setTopic("t");
      for (var entry : exchange.request().getTopics(0).getPartitionsList()) {
        topic.addPartitions(outcome.setPartition(entry.getPartition()));
      }
      exchange.answers().onNext(AppendBatchResponse.newBuilder().addTopics(topic).build());
      if (exchange.unary()) {
        exchange.answers().onCompleted();
      }
    }
  }

  final AtomicInteger connections = new AtomicInteger();
  final AtomicInteger probes = new AtomicInteger();
  final BlockingQueue<Exchange<GetRequest, GetResponse>> gets = new LinkedBlockingQueue<>();
  final BlockingQueue<Exchange<TailManyRequest, TailManyResponse>> tails =
      new LinkedBlockingQueue<>();
  final BlockingQueue<Exchange<LeadRequest, LeadResponse>> leads = new LinkedBlockingQueue<>();
  final BlockingQueue<Exchange<ConsumeRequest, ConsumeResponse>> consumes =
      new LinkedBlockingQueue<>();
  final Semaphore cancelledConsumes = new Semaphore(0);
  final Queue<ServerCallStreamObserver<?>> ignored = new ConcurrentLinkedQueue<>();
  volatile boolean knowsController;
  volatile boolean refusesIds;
  volatile boolean withholdsIds;
  volatile int partitions = 20;
  volatile long logEnd;
  volatile boolean answersHeartbeats = true;
  // Otherwise a member keeps its shard until it releases that.
  volatile boolean answersLeave = true;
  volatile String partitioner = "";
  // The addresses of the nodes 1, 2 and so on, as this node reports them.
  volatile List<String> advertised = List.of();
  private final ScriptedKeys keys;
  private final BlockingQueue<Batch> batches = new LinkedBlockingQueue<>();
  private final int id;
  private final Server server;
  private volatile boolean ignoresProbes;

  ScriptedNode() throws IOException {
    this(1);
  }

  ScriptedNode(int id) throws IOException {
    this(id, new ScriptedKeys());
  }

  ScriptedNode(int id, ScriptedKeys keys) throws IOException {
    this(id, keys, "127.0.0.1", 0);
  }

  ScriptedNode(int id, ScriptedKeys keys, String host, int port) throws IOException {
    this.keys = keys;
    this.id = id;
    var loopback = new InetSocketAddress(host, port);
    server =
        NettyServerBuilder.forAddress(loopback)
            .addService(new Admin())
            .addService(new Log())
            .addService(new Lead())
            .addService(keys.keyService(id))
            .addService(keys.commitService(id))
            .addService(keys.historyService(id))
            .addTransportFilter(
                new ServerTransportFilter() {
                  @Override
                  public Attributes transportReady(Attributes attributes) {
                    connections.incrementAndGet();
                    return attributes;
                  }
                })
            .build()
            .start();
  }

  String address() {
    return "127.0.0.1:" + port();
  }

  int port() {
    return server.getPort();
  }

  void ignoreProbes() {
    ignoresProbes = true;
  }

  boolean hasBatch() {
    return !batches.isEmpty();
  }

  /** Skips the attempts that have timed out on a busy machine. */
  Batch next() throws InterruptedException {
    while (true) {
      Batch batch = batches.take();
      if (!((ServerCallStreamObserver<?>) batch.exchange().answers()).isCancelled()) {
        return batch;
      }
    }
  }

  /** Returns null if no batch comes in this time. */
  @Nullable Batch poll(long millis) throws InterruptedException {
    return batches.poll(millis, TimeUnit.MILLISECONDS);
  }

  /** Takes the next batch, and checks its summary. */
  Batch expect(String summary) throws InterruptedException {
    Batch batch = next();
    assertEquals(summary, batch.summary());
    return batch;
  }

  @Override
  public void close() {
    server.shutdownNow();
  }

  /** Returns an error of a node whose log ends at offset 9. */
  static com.google.rpc.Status status(String reason) {
    return status(reason, Map.of("log_end", "9"));
  }

  static com.google.rpc.Status status(String reason, Map<String, String> metadata) {
    var info =
        ErrorInfo.newBuilder().setDomain("quorum.v1").setReason(reason).putAllMetadata(metadata);
    return com.google.rpc.Status.newBuilder().setCode(9).addDetails(Any.pack(info.build())).build();
  }

  static <R> void reply(StreamObserver<R> answers, R answer) {
    answers.onNext(answer);
    answers.onCompleted();
  }

  /** Sends a message of the first tail that a request has added. */
  static void show(
      Exchange<TailManyRequest, TailManyResponse> tail, TailResponse.Builder response) {
    var message = TailManyResponse.newBuilder();
    message.addEntriesBuilder().setId(tail.request().getAdd(0).getId()).setResponse(response);
    tail.answers().onNext(message.build());
  }

  private static <Q> StreamObserver<Q> onEach(Consumer<Q> handler) {
    return new StreamObserver<>() {
      @Override
      public void onNext(Q request) {
        handler.accept(request);
      }

      @Override
      public void onError(Throwable error) {}

      @Override
      public void onCompleted() {}
    };
  }

  /** A stream on which both the node and the test answer. */
  private static final class SharedAnswers<R> implements StreamObserver<R> {
    private final StreamObserver<R> answers;
    private boolean ended;

    SharedAnswers(StreamObserver<R> answers) {
      this.answers = answers;
    }

    @Override
    public synchronized void onNext(R answer) {
      if (!ended) {
        answers.onNext(answer);
      }
    }

    @Override
    public synchronized void onError(Throwable error) {
      ended = true;
      answers.onError(error);
    }

    @Override
    public synchronized void onCompleted() {
      ended = true;
      answers.onCompleted();
    }
  }

  private final class Admin extends AdminServiceGrpc.AdminServiceImplBase {
    @Override
    public void describeCluster(
        DescribeClusterRequest request, StreamObserver<DescribeClusterResponse> answers) {
      probes.incrementAndGet();
      if (!ignoresProbes) {
        var answer = DescribeClusterResponse.newBuilder().setClusterId("c").setFoundingNumber(1);
        for (String address : advertised) {
          int nodeId = answer.getNodesCount() + 1;
          answer.addNodesBuilder().setNodeId(nodeId).addEndpointsBuilder().setAddress(address);
        }
        reply(
            answers, (knowsController ? answer.setControllerId(id) : answer).setNodeId(id).build());
      } else {
        ignored.add((ServerCallStreamObserver<?>) answers);
      }
    }

    @Override
    public void describeTopic(
        DescribeTopicRequest request, StreamObserver<DescribeTopicResponse> answers) {
      keys.descriptions.incrementAndGet();
      List<Integer> leaders = keys.leaders;
      if (leaders == null) {
        answers.onError(StatusProto.toStatusException(status("ACCESS_DENIED")));
        return;
      }
      var topic =
          TopicDescription.newBuilder().setName("t").setTopicId(7).setPartitionCount(partitions);
      if (!partitioner.isEmpty()) {
        topic.putConfig("key.partitioner", partitioner);
      }
      for (int i = 0; i < leaders.size(); i++) {
        topic.addPartitionsBuilder().setPartition(i).setLeaderId(leaders.get(i));
      }
      reply(answers, DescribeTopicResponse.newBuilder().setTopic(topic).build());
    }
  }

  private final class Log extends LogServiceGrpc.LogServiceImplBase {
    @Override
    public void initProducer(
        InitProducerRequest request, StreamObserver<InitProducerResponse> answers) {
      if (withholdsIds) {
        return;
      } else if (refusesIds) {
        answers.onError(Status.RESOURCE_EXHAUSTED.asException());
        return;
      }
      reply(
          answers,
          InitProducerResponse.newBuilder()
              .setProducerId(keys.producers.incrementAndGet())
              .build());
    }

    @Override
    public void get(GetRequest request, StreamObserver<GetResponse> answers) {
      gets.add(new Exchange<>(request, answers, true));
    }

    @Override
    public void listOffsets(
        ListOffsetsRequest request, StreamObserver<ListOffsetsResponse> answers) {
      var answer = ListOffsetsResponse.newBuilder();
      answer.addTopicsBuilder().setTopicId(7).addPartitionsBuilder().setLatestOffset(logEnd);
      reply(answers, answer.build());
    }

    @Override
    public StreamObserver<TailManyRequest> tailMany(StreamObserver<TailManyResponse> answers) {
      return onEach(request -> tails.add(new Exchange<>(request, answers, false)));
    }

    @Override
    public StreamObserver<ConsumeRequest> consume(StreamObserver<ConsumeResponse> answers) {
      ((ServerCallStreamObserver<?>) answers).setOnCancelHandler(cancelledConsumes::release);
      var shared = new SharedAnswers<>(answers);
      return onEach(request -> {
        if (request.getNumber() > 0 && answersHeartbeats) {
          // A stream without responses would count as silent.
          shared.onNext(ConsumeResponse.getDefaultInstance());
        }
        consumes.add(new Exchange<>(request, shared, false));
      });
    }

    @Override
    public void appendBatch(
        AppendBatchRequest request, StreamObserver<AppendBatchResponse> answers) {
      batches.add(new Batch(new Exchange<>(request, answers, true)));
    }

    @Override
    public StreamObserver<AppendBatchRequest> appendStream(
        StreamObserver<AppendBatchResponse> answers) {
      return onEach(request -> batches.add(new Batch(new Exchange<>(request, answers, false))));
    }
  }

  /** Grants partition 0 with the producer 9, once. */
  private final class Lead extends LeadServiceGrpc.LeadServiceImplBase {
    @Override
    public StreamObserver<LeadRequest> lead(StreamObserver<LeadResponse> answers) {
      return onEach(request -> {
        var answer = LeadResponse.newBuilder();
        if (request.hasJoin()) {
          var joined = answer.getJoinedBuilder().setTopicId(7);
          joined.getTimeoutBuilder().setSeconds(600);
          joined.getHeartbeatIntervalBuilder().setSeconds(60);
          answers.onNext(answer.build());
          answer
              .getGrantBuilder()
              .addPartitionsBuilder()
              .setProducerId(9)
              .setToken(1)
              .setDataEnd(logEnd);
          answers.onNext(answer.build());
          leads.add(new Exchange<>(request, answers, false));
        } else if (request.hasHeartbeat() && answersHeartbeats) {
          answer.getAliveBuilder().setNumber(request.getHeartbeat().getNumber());
          answers.onNext(answer.build());
        } else if (answersLeave ? request.hasLeave() : request.hasRelease()) {
          answers.onCompleted();
        }
      });
    }
  }
}
