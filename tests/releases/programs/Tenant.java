import com.google.protobuf.ByteString;
import io.quorum.client.KV;
import io.quorum.client.QuorumClient;
import io.quorum.client.QuorumException;
import io.quorum.client.Txn;
import java.util.Collection;
import java.util.List;
import java.util.function.Supplier;

/** A user's program. It does the same as tenant.py. */
final class Tenant {
  private static void print(String call, Collection<KV.Entry> entries) {
    List<String> values = entries.stream().map(entry -> entry.value().toStringUtf8()).toList();
    System.out.println(call + " " + String.join(" ", values));
  }

  private static void useKv(KV kv) throws InterruptedException {
    KV.Entry first = kv.put("acme/db1", "new");
    kv.put("acme2/db1", "other");
    try (KV.Watch watch = kv.watch("acme/db")) {
      KV.Changes changes = watch.take();
      var txn = Txn.builder().ifVersion("acme/db1", first.version());
      kv.txn(txn.put("acme/db1", "large").put("acme/db1/status", "ready").build());
      kv.lock("acme/lock", lock -> lock.txn(Txn.builder().put("acme/db2", "locked").build()));
      print("get", List.of(kv.get("acme/db1").orElseThrow()));
      print("list", kv.list("acme/"));
      while (!changes.rows().containsKey(ByteString.copyFromUtf8("acme/db2"))) {
        changes = watch.take();
      }
      print("watch", changes.rows().values());
    }
  }

  private static String outcome(Supplier<String> call) {
    try {
      return call.get();
    } catch (QuorumException error) {
      return error.reason();
    }
  }

  public static void main(String[] args) throws InterruptedException {
    try (var client = QuorumClient.builder(args[0]).connect()) {
      useKv(client.kv("live"));
      var producer = client.producer("plain");
      for (String key : List.of("acme/db1", "acme")) {
        String read = outcome(() -> client.get("plain", key).value().orElseThrow().toStringUtf8());
        String written = outcome(() -> "partition=" + producer.put(key, "after").partition());
        System.out.println(key + " " + read + " " + written);
      }
    }
  }
}
