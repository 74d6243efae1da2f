package examples;

import io.grpc.StatusRuntimeException;
import io.quorum.v1.DeleteRequest;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.ListRequest;
import io.quorum.v1.PutRequest;
import io.quorum.v1.TxnRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;

/** The program of `Cases.retry` in stub_key_cases.py. */
final class KeyCalls {
  public static void main(String[] arguments) throws Exception {
    var keys = KeyServiceGrpc.newBlockingStub(QuorumLog.connect(arguments[0]));
    for (String step : List.of(arguments).subList(1, arguments.length)) {
      var calls = new ArrayList<FutureTask<String>>();
      for (String method : step.split("\\+", -1)) {
        calls.add(new FutureTask<>(() -> call(keys, method)));
      }
      calls.forEach(call -> new Thread(call).start());
      for (var call : calls) {
        System.out.println(call.get());
      }
    }
  }

  private static String call(KeyServiceGrpc.KeyServiceBlockingStub keys, String method)
      throws InterruptedException {
    try {
      switch (method) {
        case "Get" -> QuorumLog.retry(keys::get, GetKeyRequest.getDefaultInstance());
        case "List" -> QuorumLog.retry(keys::list, ListRequest.getDefaultInstance());
        case "Put" -> QuorumLog.retry(keys::put, PutRequest.getDefaultInstance());
        case "Delete" -> QuorumLog.retry(keys::delete, DeleteRequest.getDefaultInstance());
        case "Txn" -> QuorumLog.retry(keys::txn, TxnRequest.getDefaultInstance());
        default -> throw new IllegalArgumentException(method);
      }
      return "ok";
    } catch (StatusRuntimeException error) {
      return "failed";
    }
  }
}
