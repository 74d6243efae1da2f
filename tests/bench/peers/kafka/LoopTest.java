import java.util.function.IntFunction;

/** Tests the open loop with a clock that only the test moves. Ends with an error if it fails. */
final class LoopTest {
  private static final long MS = 1_000_000;

  private long now;
  private int calls;

  // A call is due every 10 ms. Ten belong to the warm-up, and a hundred count.
  private void expect(String wanted, IntFunction<Exception> script) {
    Loop.Load load = new Loop.Load(1, 3, 100, 100 * MS, 1000 * MS);
    Loop.Call call = done -> done.accept(script.apply(++calls));
    String got = new Loop(() -> now, time -> now += time, load, call).run(event -> {});
    if (!got.contains(wanted)) {
      throw new AssertionError(got + " lacks " + wanted);
    }
  }

  public static void main(String[] arguments) {
    LoopTest stalled = new LoopTest();
    // Seventy calls are late by 700, 690, ... and 10 ms.
    stalled.expect(
        "{\"seconds\":1.000000,\"calls\":100,\"records\":300,\"errors\":0,\"first_error\":\"\","
            + "\"p50_ms\":200.000,\"p99_ms\":690.000,\"max_ms\":700.000}",
        number -> {
          stalled.now += number == 21 ? 700 * MS : 0;
          return null;
        });
    new LoopTest().expect(
        "\"calls\":0,\"records\":0,\"errors\":100,\"first_error\":\"java.lang.Exception:  no \"",
        number -> new Exception("\"no\""));
  }
}
