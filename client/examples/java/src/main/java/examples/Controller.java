package examples;

import com.google.protobuf.ByteString;
import io.quorum.v1.AppendRequest;
import io.quorum.v1.InitProducerRequest;
import io.quorum.v1.InitProducerResponse;
import io.quorum.v1.LogServiceGrpc;
import io.quorum.v1.LogServiceGrpc.LogServiceBlockingStub;
import io.quorum.v1.ProducerStamp;
import io.quorum.v1.Record;
import java.util.HashMap;
import java.util.Map;

/** A controller that decides on which node each shard lives, and stores each decision once. */
public final class Controller {
  private static final int PARTITION = 0;

  private final LogServiceBlockingStub log;
  private final String topic;
  private final InitProducerResponse me;
  private long sequence = 0;

  /** From here on, the log refuses every append of a predecessor, even if it was sent before. */
  private Controller(LogServiceBlockingStub log, String topic) throws InterruptedException {
    this.log = log;
    this.topic = topic;
    var request =
        InitProducerRequest.newBuilder()
            .setName("controller")
            .setTopic(topic)
            .setPartition(PARTITION);
    me = QuorumLog.retry(log::initProducer, request.build());
  }

  /** Returns the offset of the decision. Fails when a successor is in charge. */
  private long decide(String key, String value) throws InterruptedException {
    var record =
        Record.newBuilder()
            .setKey(ByteString.copyFromUtf8(key))
            .setValue(ByteString.copyFromUtf8(value));
    // With the stamp, the log has the record only once, even if the append is repeated.
    var stamp =
        ProducerStamp.newBuilder()
            .setProducerId(me.getProducerId())
            .setProducerEpoch(me.getProducerEpoch())
            .setBaseSequence(sequence);
    var request =
        AppendRequest.newBuilder()
            .setTopic(topic)
            .setPartition(PARTITION)
            .setTopicId(me.getTopicId())
            .addRecords(record)
            .setProducer(stamp);
    long offset = QuorumLog.retry(log::append, request.build()).getBaseOffset();
    sequence++;
    return offset;
  }

  /**
   * Returns all decisions of predecessors. They are in the log before the first record of this
   * controller.
   */
  private Map<String, String> takeOver() throws InterruptedException {
    long start = decide("controller", "java");
    Map<String, String> state = new HashMap<>();
    QuorumLog.follow(
        log,
        topic,
        PARTITION,
        0,
        state::clear,
        (offset, record) -> {
          String key = record.getKey().toStringUtf8();
          if (record.hasValue()) {
            state.put(key, record.getValue().toStringUtf8());
          } else {
            state.remove(key);
          }
          return offset < start;
        });
    return state;
  }

  public static void main(String[] arguments) throws Exception {
    if (arguments.length != 3) {
      System.err.println("usage: controller HOST:PORT,... TOPIC SHARDS");
      System.exit(2);
    }
    var channel = QuorumLog.connect(arguments[0]);
    var controller = new Controller(LogServiceGrpc.newBlockingStub(channel), arguments[1]);
    Map<String, String> state = controller.takeOver();
    System.out.println("in charge, knows " + (state.size() - 1) + " decisions");
    for (int shard = 0; shard < Integer.parseInt(arguments[2]); shard++) {
      if (!state.containsKey("shard-" + shard)) {
        controller.decide("shard-" + shard, "node-" + shard % 3);
      }
    }
    System.out.println("decided " + (controller.sequence - 1));
    channel.shutdownNow();
  }
}
