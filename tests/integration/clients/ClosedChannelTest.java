package examples;

import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.nio.channels.ClosedChannelException;

/** Tests which errors with the code UNKNOWN the Java example repeats (polyglot_test.py). */
final class ClosedChannelTest {
  private int calls;

  /** Returns whether a call is repeated whose first attempt fails with this status. */
  private boolean repeats(Status first) throws InterruptedException {
    try {
      return QuorumLog.retry(
          request -> {
            if (++calls == 1) {
              throw first.asRuntimeException();
            }
            return true;
          },
          "request");
    } catch (StatusRuntimeException error) {
      return false;
    }
  }

  public static void main(String[] arguments) throws InterruptedException {
    if (!new ClosedChannelTest().repeats(Status.UNKNOWN.withCause(new ClosedChannelException()))) {
      throw new AssertionError("a call on a closed connection is not repeated");
    }
    if (new ClosedChannelTest().repeats(Status.UNKNOWN)) {
      throw new AssertionError("an error of the server is repeated");
    }
  }
}
