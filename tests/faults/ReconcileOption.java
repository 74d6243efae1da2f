import com.google.protobuf.ByteString;
import io.quorum.client.ConflictException;
import io.quorum.client.Shard;
import io.quorum.client.Txn;
import java.util.Map;
import java.util.Optional;

/** The option {@code reconcile} of the role {@code member}, which driver.py describes. */
final class ReconcileOption {
  private ReconcileOption() {}

  private static void visit(Shard shard, Map<ByteString, ByteString> rows, String key) {
    long token = shard.token().offset();
    String own = key + "/" + token;
    Optional<ByteString> visits = shard.table().get(own);
    int next = Integer.parseInt(visits.map(ByteString::toStringUtf8).orElse("0")) + 1;
    try {
      shard.compareAndSet(own, visits, Integer.toString(next));
    } catch (ConflictException e) {
      FaultDriver.say("conflict", own);
    }
    String child = key.replaceFirst("db$", "vm");
    String old = rows.get(ByteString.copyFromUtf8(key)).toStringUtf8();
    String oldChild = rows.get(ByteString.copyFromUtf8(child)).toStringUtf8();
    String spec = old.split(" ", -1)[0];
    try {
      shard.txn(
          Txn.builder()
              .ifValue(key, old)
              .ifValue(child, oldChild)
              .put(key, spec + " " + spec + " " + token)
              .put(child, spec + " " + oldChild.split(" ", -1)[1] + " " + token)
              .build());
    } catch (ConflictException e) {
      String now = shard.table().get(key).orElseThrow().toStringUtf8();
      FaultDriver.say("conflict", now.equals(old) ? child : key);
    }
  }

  static void step(Shard shard) {
    Map<ByteString, ByteString> rows = shard.table().state().rows();
    for (var row : rows.entrySet()) {
      String key = row.getKey().toStringUtf8();
      String[] words = row.getValue().toStringUtf8().split(" ", -1);
      if (key.endsWith("/db") && !words[0].equals(words[1])) {
        visit(shard, rows, key);
      }
    }
  }
}
