package examples;

import com.google.gson.Gson;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import io.grpc.CallCredentials;
import io.grpc.ChannelCredentials;
import io.grpc.CompositeChannelCredentials;
import io.grpc.Context;
import io.grpc.EquivalentAddressGroup;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import io.grpc.NameResolverRegistry;
import io.grpc.Status;
import io.grpc.StatusOr;
import io.grpc.StatusRuntimeException;
import io.grpc.TlsChannelCredentials;
import io.grpc.protobuf.StatusProto;
import io.quorum.v1.LogServiceGrpc.LogServiceBlockingStub;
import io.quorum.v1.Record;
import io.quorum.v1.RecordBatch;
import io.quorum.v1.TailRequest;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

/**
 * Three functions that a program needs in addition to the generated stubs. connect makes a channel
 * to all nodes, retry repeats a call until it is answered, and follow reads a log without end. Copy
 * this file into your program, and change it as you like.
 */
final class QuorumLog {
  private QuorumLog() {}

  /**
   * Returns a channel to all nodes. Their addresses are given as "HOST:PORT,HOST:PORT".
   * QUORUM_TLS_DIR, QUORUM_TLS_SERVER_NAME and QUORUM_TOKEN_FILE reach a secured cluster.
   */
  static ManagedChannel connect(String nodes) throws IOException {
    NameResolverRegistry.getDefaultRegistry().register(new NodeList());
    try (var config =
        new InputStreamReader(QuorumLog.class.getResourceAsStream("/service_config.json"))) {
      @SuppressWarnings("unchecked")
      Map<String, ?> serviceConfig = new Gson().fromJson(config, Map.class);
      var credentials =
          credentials(variable("QUORUM_TLS_DIR", ""), variable("QUORUM_TOKEN_FILE", ""));
      ManagedChannel channel =
          Grpc.newChannelBuilder("nodes:///" + nodes, credentials)
              // gRPC checks one name for all addresses of a channel.
              .overrideAuthority(variable("QUORUM_TLS_SERVER_NAME", "quorum"))
              .defaultServiceConfig(serviceConfig)
              // If a node hangs, calls to it fail after 15 seconds, so that they can go to another
              // node.
              .keepAliveTime(10, TimeUnit.SECONDS)
              .keepAliveTimeout(5, TimeUnit.SECONDS)
              .build();
      reconnectEverySecond(channel);
      return channel;
    }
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
    // On the channel, the token also goes with gRPC's own health checks.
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
   * gRPC tries an address that was dead for long only every two minutes, and Java has no option for
   * that time. The reset also makes NodeList look the names up again.
   */
  private static void reconnectEverySecond(ManagedChannel channel) {
    if (channel.isShutdown()) return;
    channel.resetConnectBackoff();
    CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS)
        .execute(() -> reconnectEverySecond(channel));
  }

  /**
   * Sends a request until it is answered or fails for good. The request must be one that may arrive
   * twice: a read, InitProducer, or an append with a ProducerStamp.
   */
  static <Q, A> A retry(Function<Q, A> call, Q request) throws InterruptedException {
    while (true) {
      try {
        return call.apply(request);
      } catch (StatusRuntimeException error) {
        pause(error);
      }
    }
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
    var request = TailRequest.newBuilder().setTopic(topic).setPartition(partition);
    long visited = offset;
    long visitedEpoch = 0;
    while (true) {
      request.setOffset(offset);
      // Cancelling this context ends the stream when the visitor returns false.
      var context = Context.current().withCancellation();
      var before = context.attach();
      try {
        var messages = log.tail(request.build());
        while (messages.hasNext()) {
          var message = messages.next();
          var progress = message.getProgress();
          if (progress.hasTopicId()) request.setTopicId(progress.getTopicId());
          if (message.hasReset()) {
            throw new IllegalStateException("the log no longer has offset " + offset);
          }
          var records = message.getRecords();
          for (RecordBatch batch : records.getBatchesList()) {
            for (Record record : batch.getRecordsList()) {
              if (!visitor.visit(batch.getBaseOffset() + record.getOffsetDelta(), record)) return;
              visited = batch.getBaseOffset() + record.getOffsetDelta() + 1;
              visitedEpoch = batch.getLeaderEpoch();
            }
          }
          if (records.hasNextOffset() || progress.hasNextOffset()) {
            offset = records.hasNextOffset() ? records.getNextOffset() : progress.getNextOffset();
            request.setLastEpoch(message.getLastEpoch());
          }
        }
      } catch (StatusRuntimeException error) {
        if (reason(error).equals("RECORDS_LOST") && visited < offset) {
          // The lost records may all be the system's own, such as those of elections.
          offset = visited;
          request.setLastEpoch(visitedEpoch);
        } else {
          pause(error);
        }
      } finally {
        context.detachAndCancel(before, null);
      }
    }
  }

  /** Waits if the same call may succeed a moment later. Throws every other error again. */
  static void pause(StatusRuntimeException error) throws InterruptedException {
    switch (error.getStatus().getCode()) {
      case UNAVAILABLE, DEADLINE_EXCEEDED -> {}
      // gRPC cancels a call that reaches a node in the last moment of its stop.
      case CANCELLED -> {
        if (Context.current().isCancelled()) throw error;
      }
      // A message that is too large has this code too, and stays too large.
      case RESOURCE_EXHAUSTED -> {
        if (!List.of("THROTTLED", "STORAGE_FULL").contains(reason(error))) throw error;
      }
      // gRPC for Java gives this code to a call that it wrote to a connection that had just broken.
      case UNKNOWN -> {
        if (!(error.getCause() instanceof IOException)) throw error;
      }
      default -> throw error;
    }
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

  /** Lets a target be "nodes:///HOST:PORT,HOST:PORT". gRPC for Java has no list of addresses. */
  private static final class NodeList extends NameResolverProvider {
    @Override
    protected boolean isAvailable() {
      return true;
    }

    @Override
    protected int priority() {
      return 5;
    }

    @Override
    public String getDefaultScheme() {
      return "nodes";
    }

    @Override
    public NameResolver newNameResolver(URI target, NameResolver.Args args) {
      String list = target.getPath().substring(1);
      // The first look-up is here, so that a malformed list fails the caller of connect.
      List<EquivalentAddressGroup> first = lookUp(list);
      return new NameResolver() {
        private final AtomicBoolean looking = new AtomicBoolean();
        private Listener2 listener;

        @Override
        public String getServiceAuthority() {
          return "nodes";
        }

        @Override
        public void start(Listener2 listener) {
          this.listener = listener;
          publish(first);
        }

        /** A node may return at another IP address. A look-up blocks, so gRPC's thread is left. */
        @Override
        public void refresh() {
          if (looking.getAndSet(true)) return;
          CompletableFuture.runAsync(() -> publish(lookUp(list)))
              .whenComplete((done, error) -> looking.set(false));
        }

        private void publish(List<EquivalentAddressGroup> nodes) {
          listener.onResult(
              ResolutionResult.newBuilder().setAddressesOrError(StatusOr.fromValue(nodes)).build());
        }

        @Override
        public void shutdown() {}
      };
    }

    private static List<EquivalentAddressGroup> lookUp(String list) {
      List<EquivalentAddressGroup> nodes = new ArrayList<>();
      for (String node : list.split(",")) {
        int colon = node.lastIndexOf(':');
        int port = Integer.parseInt(node.substring(colon + 1));
        nodes.add(
            new EquivalentAddressGroup(new InetSocketAddress(node.substring(0, colon), port)));
      }
      return nodes;
    }
  }
}
