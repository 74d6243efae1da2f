package examples;

import io.grpc.StatusRuntimeException;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.KeyServiceGrpc.KeyServiceBlockingStub;
import io.quorum.v1.PutRequest;
import io.quorum.v1.WatchRequest;
import io.quorum.v1.WatchResponse;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** Gives web/color a default, and then prints the keys below web/ after each change. */
public final class Keys {
  private Keys() {}

  /** Follows one stream. It leaves the token for the next one in the request. */
  static void watch(
      KeyServiceBlockingStub keys, WatchRequest.Builder request, Map<String, String> rows) {
    boolean synced = false;
    for (var stream = keys.watch(request.build()); stream.hasNext(); ) {
      WatchResponse message = stream.next();
      if (message.getReset()) {
        rows.clear();
        synced = false;
      }
      for (KeyEntry entry : message.getEntriesList()) {
        if (entry.getDeleted()) {
          rows.remove(entry.getKey());
        } else {
          rows.put(entry.getKey(), entry.getValue());
        }
      }
      request.setResumeToken(message.getResumeToken());
      synced |= message.getSynced();
      if (message.getSynced() || (synced && message.getEntriesCount() > 0)) {
        var line = rows.entrySet().stream().map(row -> row.getKey() + "=" + row.getValue());
        System.out.println(String.join(" ", line.toList()));
      }
    }
  }

  public static void main(String[] args) throws Exception {
    if (args.length != 2) {
      System.err.println("usage: examples.Keys HOST:PORT,... TOPIC");
      System.exit(2);
    }
    var keys = KeyServiceGrpc.newBlockingStub(QuorumLog.connect(args[0]));
    var put = PutRequest.newBuilder().setTopic(args[1]).setKey("web/color").setValue("blue");
    try {
      keys.withDeadlineAfter(30, TimeUnit.SECONDS).put(put.setIfAbsent(true).build());
    } catch (StatusRuntimeException error) {
      if (!QuorumLog.reason(error).equals("CONDITION_FAILED")) throw error;
    }

    var request = WatchRequest.newBuilder().setTopic(args[1]).setPrefix("web/");
    Map<String, String> rows = new TreeMap<>();
    while (true) {
      try {
        watch(keys, request, rows);
      } catch (StatusRuntimeException error) {
        // This throws the errors that last.
        QuorumLog.pause(error);
      }
    }
  }
}
