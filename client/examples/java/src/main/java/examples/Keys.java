package examples;

import com.google.protobuf.ByteString;
import io.grpc.StatusException;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.BlockingClientCall;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.PutRequest;
import io.quorum.v1.WatchRequest;
import io.quorum.v1.WatchResponse;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Gives web/color a default, and then prints the keys below web/ after each change. */
public final class Keys {
  /** The watch asks for a message every second, and leaves a node that sends none for so long. */
  private static final long SILENCE_SECONDS = 3;

  private final WatchRequest.Builder request = WatchRequest.newBuilder().setBinary(true);
  private final Map<ByteString, ByteString> rows =
      new TreeMap<>(ByteString.unsignedLexicographicalComparator());
  private long patienceSeconds = SILENCE_SECONDS;

  private Keys(String topic) {
    request.setTopic(topic).setPrefix("web/").getProgressIntervalBuilder().setSeconds(1);
  }

  /** This Put may be repeated only because it does not matter whose attempt has set the key. */
  private static void putDefault(QuorumLog.Nodes nodes, String topic) throws InterruptedException {
    var keys = KeyServiceGrpc.newBlockingStub(nodes);
    var put = PutRequest.newBuilder().setTopic(topic).setKey("web/color").setValue("blue");
    try {
      QuorumLog.retryIdempotent(keys::put, put.setIfAbsent(true).build());
    } catch (StatusRuntimeException error) {
      if (!QuorumLog.reason(error).equals("CONDITION_FAILED")) throw error;
    }
  }

  private void watch(QuorumLog.Nodes nodes) throws InterruptedException {
    while (true) {
      var stream = KeyServiceGrpc.newBlockingV2Stub(nodes).watch(request.build());
      try {
        follow(stream);
      } catch (TimeoutException silence) {
        stream.cancel("the node is silent", silence);
        nodes.leave();
        // On a slow link, one large message may need longer.
        patienceSeconds *= 2;
      } catch (StatusException error) {
        // This throws the errors that last.
        QuorumLog.pause(error.getStatus().asRuntimeException(error.getTrailers()));
      }
    }
  }

  /** Follows one stream. It leaves the token for the next one in the request. */
  private void follow(BlockingClientCall<?, WatchResponse> stream)
      throws InterruptedException, StatusException, TimeoutException {
    boolean synced = false;
    WatchResponse message;
    while ((message = stream.read(patienceSeconds, TimeUnit.SECONDS)) != null) {
      if (message.getReset()) {
        rows.clear();
        synced = false;
      }
      message.getEntriesList().forEach(this::apply);
      request.setResumeToken(message.getResumeToken());
      synced |= message.getSynced();
      if (synced) patienceSeconds = SILENCE_SECONDS;
      if (message.getSynced() || (synced && message.getEntriesCount() > 0)) {
        var line = new StringJoiner(" ");
        rows.forEach((key, value) -> line.add(show(key) + "=" + show(value)));
        System.out.println(line);
      }
    }
  }

  private void apply(KeyEntry entry) {
    if (entry.getDeleted()) {
      rows.remove(entry.getBinaryKey());
    } else {
      rows.put(entry.getBinaryKey(), entry.getBinaryValue());
    }
  }

  private static String show(ByteString bytes) {
    if (bytes.isValidUtf8()) return bytes.toStringUtf8();
    var text = new StringBuilder();
    for (byte one : bytes) text.append((one < 0 ? "\\x%02x" : "%c").formatted(one));
    return text.toString();
  }

  public static void main(String[] args) throws Exception {
    if (args.length != 2) {
      System.err.println("usage: examples.Keys HOST:PORT,... TOPIC");
      System.exit(2);
    }
    var nodes = QuorumLog.connect(args[0]);
    putDefault(nodes, args[1]);
    new Keys(args[1]).watch(nodes);
  }
}
