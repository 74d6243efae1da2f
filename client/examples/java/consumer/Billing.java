import io.quorum.client.Batch;
import io.quorum.client.QuorumClient;
import io.quorum.client.TailEvent;

/** Consumes the topic `orders` with the group `billing`. Its argument names the nodes. */
public class Billing {
  public static void main(String[] args) throws InterruptedException {
    try (var client = QuorumClient.builder(args[0]).connect()) {
      // At SIGTERM, each running batch finishes and is stored, so nothing is repeated.
      Runtime.getRuntime().addShutdownHook(new Thread(client::close));
      client.consume("orders", "billing", Billing::charge).await();
    }
  }

  // Returning stores the position. After an exception, the records come again.
  static void charge(Batch batch) {
    for (TailEvent.Entry entry : batch.entries()) {
      if (entry.value() != null) {
        System.out.println("charged " + entry.value().toStringUtf8());
      }
    }
  }
}
