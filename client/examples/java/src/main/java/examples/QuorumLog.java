package examples;

import com.google.protobuf.Duration;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.rpc.ErrorInfo;
import io.grpc.CallCredentials;
import io.grpc.CallOptions;
import io.grpc.ChannelCredentials;
import io.grpc.ClientCall;
import io.grpc.CompositeChannelCredentials;
import io.grpc.ConnectivityState;
import io.grpc.Context;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.TlsChannelCredentials;
import io.grpc.protobuf.StatusProto;
import io.quorum.v1.AppendBatchRequest;
import io.quorum.v1.AppendRequest;
import io.quorum.v1.LogServiceGrpc.LogServiceBlockingStub;
import io.quorum.v1.Record;
import io.quorum.v1.RecordBatch;
import io.quorum.v1.SnapshotKind;
import io.quorum.v1.TailRequest;
import io.quorum.v1.TailResponse;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;

/**
 * Three functions that a program needs in addition to the generated stubs. connect makes a channel
 * to all nodes, retry repeats a call until it is answered, and follow reads a log without end. Copy
 * this file into your program, and change it as you like.
 */
final class QuorumLog {
  /** After these codes, another node may answer. Proxies send the last two if they lose a node. */
  private static final Set<Status.Code> PASSING =
      Set.of(
          Status.Code.UNAVAILABLE,
          Status.Code.DEADLINE_EXCEEDED,
          Status.Code.INTERNAL,
          Status.Code.UNKNOWN);

  /** The names of the requests that may always arrive twice. */
  private static final String REPEATABLE =
      "(Describe|Get|HealthCheck|InitProducer|List|Metadata|Read|Tail|Watch).*";

  /** A Tail asks for a message every second, and leaves a node that sends none for so long. */
  private static final long SILENCE_SECONDS = 3;

  private static final ScheduledThreadPoolExecutor TIMER =
      new ScheduledThreadPoolExecutor(
          1,
          task -> {
            var thread = new Thread(task, "quorum-timer");
            thread.setDaemon(true);
            return thread;
          });

  private QuorumLog() {}

  /**
   * Returns a channel to all nodes, which begins with the first of "HOST:PORT,HOST:PORT".
   * QUORUM_TLS_DIR, QUORUM_TLS_SERVER_NAME and QUORUM_TOKEN_FILE reach a secured cluster.
   */
  static Nodes connect(String nodes) throws IOException {
    var security = credentials(variable("QUORUM_TLS_DIR", ""), variable("QUORUM_TOKEN_FILE", ""));
    List<ManagedChannel> channels = new ArrayList<>();
    for (String address : nodes.split(",", -1)) {
      // gRPC would look such a name up without end.
      if (!address.matches(".+:\\d+")) {
        throw new IllegalArgumentException(
            "'" + address + "' is not a node address; use HOST:PORT");
      }
      channels.add(
          Grpc.newChannelBuilder(address, security)
              // The certificates of all nodes have this name.
              .overrideAuthority(variable("QUORUM_TLS_SERVER_NAME", "quorum"))
              // If a node hangs, even a call without a deadline fails after 15 seconds.
              .keepAliveTime(10, TimeUnit.SECONDS)
              .keepAliveTimeout(5, TimeUnit.SECONDS)
              .build());
    }
    return new Nodes(channels);
  }

  private static String variable(String name, String otherwise) {
    String value = System.getenv(name);
    return value == null || value.isEmpty() ? otherwise : value;
  }

  /** The folder has ca.crt, and for a client with a certificate also tls.crt and tls.key. */
  private static ChannelCredentials credentials(String folder, String tokenFile)
      throws IOException {
    if (folder.isEmpty()) {
      if (tokenFile.isEmpty()) return InsecureChannelCredentials.create();
      throw new IllegalArgumentException("a token needs TLS; set QUORUM_TLS_DIR");
    }
    var tls = TlsChannelCredentials.newBuilder().trustManager(new File(folder, "ca.crt"));
    File certificate = new File(folder, "tls.crt");
    if (certificate.exists()) tls.keyManager(certificate, new File(folder, "tls.key"));
    if (tokenFile.isEmpty()) return tls.build();
    return CompositeChannelCredentials.create(tls.build(), new TokenFile(Path.of(tokenFile)));
  }

  /** Reads the file for each call, because Kubernetes replaces a token before it expires. */
  private static final class TokenFile extends CallCredentials {
    private static final Metadata.Key<String> HEADER =
        Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    private final Path file;

    TokenFile(Path file) {
      this.file = file;
    }

    @Override
    public void applyRequestMetadata(RequestInfo call, Executor executor, MetadataApplier applier) {
      executor.execute(
          () -> {
            try {
              var headers = new Metadata();
              headers.put(HEADER, "Bearer " + Files.readString(file).strip());
              applier.apply(headers);
            } catch (IOException error) {
              applier.fail(Status.UNAUTHENTICATED.withCause(error));
            }
          });
    }
  }

  /**
   * Sends a request until it is answered or fails for good, if it may arrive twice: a read,
   * InitProducer, or an append with a ProducerStamp. Any other request, such as a write of keys,
   * gets one attempt, with no deadline.
   */
  static <Q, A> A retry(Function<Q, A> call, Q request) throws InterruptedException {
    return isRepeatable(request) ? retryIdempotent(call, request) : call.apply(request);
  }

  /**
   * Repeats any request. A write may then be stored twice, or fail its condition because an earlier
   * attempt has won.
   */
  static <Q, A> A retryIdempotent(Function<Q, A> call, Q request) throws InterruptedException {
    long began = System.nanoTime();
    while (true) {
      // Short attempts leave a bad node soon. They grow, so that a slow call succeeds too.
      long nanos = Math.max(TimeUnit.SECONDS.toNanos(1), (System.nanoTime() - began) / 4);
      var attempt = Context.current().withDeadlineAfter(nanos, TimeUnit.NANOSECONDS, TIMER);
      var before = attempt.attach();
      StatusRuntimeException failure;
      try {
        return call.apply(request);
      } catch (StatusRuntimeException error) {
        failure = error;
      } finally {
        attempt.detachAndCancel(before, null);
      }
      pause(failure);
    }
  }

  private static boolean isRepeatable(Object request) {
    if (request instanceof AppendBatchRequest batch) {
      return batch.getTopicsList().stream()
          .flatMap(topic -> topic.getPartitionsList().stream())
          .allMatch(part -> part.hasProducer());
    }
    if (request instanceof AppendRequest append) return append.hasProducer();
    // An argument that is no message belongs to a function of the caller, who must judge it.
    return !(request instanceof Message message)
        || message.getDescriptorForType().getName().matches(REPEATABLE);
  }

  /** Receives each committed record with its offset. Returns false to end the reading. */
  interface Visitor {
    boolean visit(long offset, Record record);
  }

  /**
   * Visits the committed records from an offset on, in order, without a gap or a repeat. Continues
   * when a node fails. At the end of the log it waits for new records.
   *
   * @throws IllegalStateException if the log no longer has the next record
   * @throws StatusRuntimeException with TOPIC_REPLACED if the topic is restored or created again,
   *     and with RECORDS_LOST if a recovery from a lost majority gives up visited records
   */
  static void follow(
      LogServiceBlockingStub log, String topic, int partition, long offset, Visitor visitor)
      throws InterruptedException {
    follow(log, topic, partition, offset, null, visitor);
  }

  /**
   * Also continues if a snapshot of records has replaced the next record, as after a compaction. It
   * then runs onReset, which must discard all state, and starts over with the snapshot's records.
   */
  static void follow(
      LogServiceBlockingStub log,
      String topic,
      int partition,
      long offset,
      Runnable onReset,
      Visitor visitor)
      throws InterruptedException {
    var request = TailRequest.newBuilder().setTopic(topic).setPartition(partition);
    request.setOffset(offset).setProgressInterval(Duration.newBuilder().setSeconds(1));
    var reader = new Reader(request, onReset, visitor);
    while (true) {
      try {
        if (!reader.readStream(log)) return;
        Thread.sleep(100);
      } catch (StatusRuntimeException error) {
        if (!reason(error).equals("RECORDS_LOST") || !reader.stepBack()) pause(error);
      }
    }
  }

  /** The state of follow. Its request is that of the next stream. */
  private static final class Reader {
    private static final Set<SnapshotKind> WITH_RECORDS =
        Set.of(SnapshotKind.SNAPSHOT_KIND_COMPACTED, SnapshotKind.SNAPSHOT_KIND_RESTORED);

    private final TailRequest.Builder request;
    private final Runnable onReset;
    private final Visitor visitor;
    // A snapshot waits here until it is whole, because the next node may have another one.
    private final List<RecordBatch> batches = new ArrayList<>();
    private long patienceSeconds = SILENCE_SECONDS;
    private long visited;
    private long visitedEpoch;

    Reader(TailRequest.Builder request, Runnable onReset, Visitor visitor) {
      this.request = request;
      this.onReset = onReset;
      this.visitor = visitor;
      visited = request.getOffset();
    }

    /** Returns false if the visitor has ended the reading. */
    boolean readStream(LogServiceBlockingStub log) {
      batches.clear();
      try (var stream = Context.current().withCancellation()) {
        Iterator<TailResponse> messages;
        var before = stream.attach();
        try {
          messages = log.tail(request.build());
        } finally {
          stream.detach(before);
        }
        while (awaitMessage(stream, messages)) {
          if (!handle(messages.next())) return false;
        }
        return true;
      }
    }

    /** Fails with DEADLINE_EXCEEDED if the node stays silent. */
    private boolean awaitMessage(Context.CancellableContext stream, Iterator<?> messages) {
      var watchdog =
          TIMER.schedule(
              () -> stream.cancel(new TimeoutException()), patienceSeconds, TimeUnit.SECONDS);
      try {
        return messages.hasNext();
      } finally {
        watchdog.cancel(false);
        // On a slow link, one large message may need longer.
        if (stream.isCancelled()) patienceSeconds *= 2;
      }
    }

    private boolean handle(TailResponse message) {
      var progress = message.getProgress();
      if (progress.hasTopicId()) request.setTopicId(progress.getTopicId());
      if (progress.getCaughtUp()) patienceSeconds = SILENCE_SECONDS;
      if (message.hasReset() || message.hasSnapshotPiece()) {
        if (onReset == null || !WITH_RECORDS.contains(message.getReset().getKind())) {
          throw new IllegalStateException("the log no longer has offset " + request.getOffset());
        }
        batches.clear();
      }
      batches.addAll(message.getRecords().getBatchesList());
      if (message.hasSnapshotEnd()) {
        onReset.run();
        request.setOffset(message.getSnapshotEnd().getNextOffset());
      } else if (message.getRecords().hasNextOffset()) {
        request.setOffset(message.getRecords().getNextOffset());
      } else if (progress.hasNextOffset()) {
        request.setOffset(progress.getNextOffset());
      } else {
        return true;
      }
      request.setLastEpoch(message.getLastEpoch());
      for (RecordBatch batch : batches) {
        for (Record record : batch.getRecordsList()) {
          long offset = batch.getBaseOffset() + record.getOffsetDelta();
          if (!visitor.visit(offset, record)) return false;
          visited = offset + 1;
          visitedEpoch = batch.getLeaderEpoch();
        }
      }
      batches.clear();
      if (message.hasSnapshotEnd()) {
        visited = request.getOffset();
        visitedEpoch = request.getLastEpoch();
      }
      return true;
    }

    /**
     * Moves to just behind the last visited record, if that is further back. Lost records may all
     * be the system's own, such as those of elections.
     */
    boolean stepBack() {
      if (visited >= request.getOffset()) return false;
      request.setOffset(visited).setLastEpoch(visitedEpoch);
      return true;
    }
  }

  /** Waits if the same call may succeed a moment later. Throws every other error again. */
  static void pause(StatusRuntimeException error) throws InterruptedException {
    var code = error.getStatus().getCode();
    // gRPC cancels a call that reaches a node in the last moment of its stop.
    boolean lost = PASSING.contains(code) || code == Status.Code.CANCELLED;
    // A message that is too large has the same code as these, and stays too large.
    boolean busy = List.of("THROTTLED", "STORAGE_FULL").contains(reason(error));
    if ((!lost && !busy) || Context.current().isCancelled()) throw error;
    Thread.sleep(100);
  }

  /** Returns why a node refused a call, such as "THROTTLED", or "" for any other error. */
  static String reason(StatusRuntimeException error) {
    for (var detail : StatusProto.fromThrowable(error).getDetailsList()) {
      try {
        var info = detail.unpack(ErrorInfo.class);
        if (info.getDomain().equals("quorum.v1")) return info.getReason();
      } catch (InvalidProtocolBufferException otherDetail) {
        // An error has details of other types too.
      }
    }
    return "";
  }

  /**
   * A channel that calls one node until that fails, and then the next. Round robin would keep
   * returning to a node that is frozen, or cut off from its peers. It returns to an address on a
   * new connection, because a load balancer may have several nodes behind it.
   */
  static final class Nodes extends ManagedChannel {
    private final List<ManagedChannel> channels;
    // For each channel, how often it was left while it was still connecting.
    private final int[] stalls;
    private volatile long turn;

    private Nodes(List<ManagedChannel> channels) {
      this.channels = channels;
      stalls = new int[channels.size()];
    }

    /** Sends new calls to the next node. Open streams stay. */
    void leave() {
      leave(turn);
    }

    private synchronized void leave(long failed) {
      // Many calls may fail at one node. Only the first moves on.
      if (failed != turn) return;
      int node = (int) (failed % channels.size());
      var left = channels.get(node);
      stalls[node] = left.getState(false) == ConnectivityState.CONNECTING ? stalls[node] + 1 : 0;
      // Each new handshake gets twice as many calls, so that a slow one finishes too.
      if (Integer.bitCount(stalls[node]) <= 1) left.enterIdle();
      // By default, gRPC tries an address that was dead for long only every two minutes.
      channels.get((node + 1) % channels.size()).resetConnectBackoff();
      turn = failed + 1;
    }

    @Override
    public <Q, A> ClientCall<Q, A> newCall(MethodDescriptor<Q, A> method, CallOptions options) {
      // gRPC would answer UNAVAILABLE, and retry would go on without end.
      if (isShutdown()) throw new IllegalStateException("the channel is shut down");
      long began = turn;
      int node = (int) (began % channels.size());
      return new SimpleForwardingClientCall<>(channels.get(node).newCall(method, options)) {
        @Override
        public void start(Listener<A> listener, Metadata headers) {
          super.start(
              new SimpleForwardingClientCallListener<>(listener) {
                @Override
                public void onClose(Status status, Metadata trailers) {
                  if (PASSING.contains(status.getCode())) leave(began);
                  super.onClose(status, trailers);
                }
              },
              headers);
        }
      };
    }

    @Override
    public String authority() {
      return channels.get(0).authority();
    }

    @Override
    public Nodes shutdown() {
      channels.forEach(ManagedChannel::shutdown);
      return this;
    }

    @Override
    public Nodes shutdownNow() {
      channels.forEach(ManagedChannel::shutdownNow);
      return this;
    }

    @Override
    public boolean isShutdown() {
      return channels.get(0).isShutdown();
    }

    @Override
    public boolean isTerminated() {
      return channels.stream().allMatch(ManagedChannel::isTerminated);
    }

    @Override
    public boolean awaitTermination(long timeout, TimeUnit unit) throws InterruptedException {
      long end = System.nanoTime() + unit.toNanos(timeout);
      for (var channel : channels) {
        channel.awaitTermination(end - System.nanoTime(), TimeUnit.NANOSECONDS);
      }
      return isTerminated();
    }
  }
}
