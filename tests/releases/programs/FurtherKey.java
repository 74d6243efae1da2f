import com.google.protobuf.ByteString;
import io.quorum.client.GetOptions;
import io.quorum.client.NewRecord;
import io.quorum.client.QuorumClient;
import java.util.Map;

/** A user's program. Its further key hashes to another partition. */
final class FurtherKey {
  public static void main(String[] args) {
    try (var client = QuorumClient.builder(args[0]).connect()) {
      client.createTopic("accounts", 8, Map.of("cleanup.policy", "compact"));
      var place = GetOptions.builder().partition(QuorumClient.partitionOf("balance", 8)).build();
      var state = client.get("accounts", ByteString.copyFromUtf8("balance"), place);
      client.producer("accounts").compareAndSet(state, "10", NewRecord.of("audit", "paid"));
      var table = client.table("accounts", state.partition());
      boolean elsewhere = QuorumClient.partitionOf("audit", 8) != state.partition();
      System.out.println(elsewhere + " " + table.get("audit").orElseThrow().toStringUtf8());
    }
  }
}
