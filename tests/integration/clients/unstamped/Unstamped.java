package examples;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.grpc.StatusRuntimeException;
import io.quorum.v1.AppendBatchRequest;
import io.quorum.v1.AppendRequest;
import io.quorum.v1.InitProducerRequest;
import io.quorum.v1.LogServiceGrpc;
import java.util.Scanner;

/** For each line of input, sends that call without a producer, and prints its error's code. */
final class Unstamped {
  public static void main(String[] arguments) throws Exception {
    var log = LogServiceGrpc.newBlockingStub(QuorumLog.connect(arguments[0]));
    QuorumLog.retry(log::initProducer, InitProducerRequest.getDefaultInstance());
    System.out.println("connected");
    var batch = AppendBatchRequest.newBuilder();
    var topic = batch.addTopicsBuilder();
    topic.addPartitionsBuilder().getProducerBuilder().setProducerId(1);
    topic.addPartitionsBuilder();
    for (var lines = new Scanner(System.in, UTF_8); lines.hasNext(); ) {
      try {
        if (lines.next().equals("Append")) {
          QuorumLog.retry(log::append, AppendRequest.getDefaultInstance());
        } else {
          QuorumLog.retry(log::appendBatch, batch.build());
        }
      } catch (StatusRuntimeException error) {
        System.out.println(error.getStatus().getCode());
      }
    }
  }
}
