package io.quorum.client;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.start;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.v1.WatchRequest;
import io.quorum.v1.WatchResponse;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The steps of a watch through resets and reconnects. */
class KeyWatchTest extends KeysFixture {
  @Test
  void resetYieldsOnlyTheDifference() throws Exception {
    KV.Watch watch = kv.watch("");
    send(
        keys.watches.take(),
        "reset a=1",
        "b=1 c=1 synced",
        "reset x=1",
        "reset a=1",
        "c=2",
        "synced",
        "reset a=1 c=2 synced",
        "-a");
    assertEquals("[a=1, b=1, c=1] [a, b, c]", step(watch));
    assertEquals("[a=1, c=2] [b, c]", step(watch));
    assertEquals("[c=2] [a]", step(watch));
  }

  @Test
  void silentStreamResumesElsewhereAndHidesItsCatchUp() throws Exception {
    KV.Watch watch = kv.watch("");
    var first = keys.watches.take();
    send(first, "reset synced");
    assertEquals("[] []", step(watch));
    var second = keys.watches.take();
    assertNotEquals(first.node(), second.node());
    assertEquals("reset synced", second.request().getResumeToken());
    send(second, "a=1 -never", "b=1 synced");
    assertEquals("[a=1, b=1] [a, b]", step(watch));
    second.refuse("ACCESS_DENIED");
    assertEquals("ACCESS_DENIED", assertThrows(RefusedException.class, watch::take).reason());
  }

  @Test
  void limitCountsOnlyPresentRows() throws Exception {
    KV.Watch watch = kv.watch("");
    var stream = keys.watches.take();
    String large = "x".repeat(6000);
    // More messages than the watch reads ahead.
    for (int i = 0; i < 30; i++) {
      send(stream, "synced a=" + large + i);
    }
    send(stream, "b=" + large);
    for (int i = 0; i < 30; i++) {
      assertEquals("[a=" + large + i + "] [a]", step(watch));
    }
    assertTrue(
        assertThrows(RefusedException.class, watch::take).toString().contains("tableBytesMax"));
  }

  @Test
  void slowReaderOutlivesItsLastConnection() throws Exception {
    KV.Watch watch = kv.watch("");
    var first = keys.watches.take();
    // More messages than the watch reads ahead, so gRPC holds back the end of the stream.
    for (int i = 0; i < 30; i++) {
      send(first, "synced a=" + i);
    }
    assertEquals("[a=0] [a]", step(watch));
    int port = nodes.get(0).port();
    nodes.forEach(ScriptedNode::close);
    // gRPC ends its shared threads a second after their last channel or server.
    Thread.sleep(3000);
    nodes = List.of(new ScriptedNode(1, keys, "127.0.0.1", port));
    for (int i = 1; i < 30; i++) {
      assertEquals("[a=" + i + "] [a]", step(watch));
    }
    assertEquals("synced a=29", keys.watches.take().request().getResumeToken());
  }

  @Test
  void closeWakesTheReader() throws Exception {
    var step = start(kv.watch("")::take);
    keys.watches.take();
    client.close();
    assertEquals(Status.Code.CANCELLED, failure(RefusedException.class, step).code());
  }

  /** A message has the words reset, synced, KEY=VALUE and -KEY, and is its own resume token. */
  static void send(ScriptedKeys.Asked<WatchRequest, WatchResponse> stream, String... messages) {
    for (String text : messages) {
      var message = WatchResponse.newBuilder().setResumeToken(text);
      message.setReset(text.contains("reset")).setSynced(text.contains("synced"));
      for (String word : text.split(" ", -1)) {
        String[] row = word.split("=", 2);
        if (row.length == 2) {
          message
              .addEntriesBuilder()
              .setBinaryKey(copyFromUtf8(row[0]))
              .setBinaryValue(copyFromUtf8(row[1]));
        } else if (word.startsWith("-")) {
          message
              .addEntriesBuilder()
              .setBinaryKey(copyFromUtf8(word.substring(1)))
              .setDeleted(true);
        }
      }
      stream.answers().onNext(message.build());
    }
  }

  private static String step(KV.Watch watch) throws InterruptedException {
    KV.Changes step = watch.take();
    var rows =
        step.rows().values().stream()
            .map(row -> row.key().toStringUtf8() + "=" + row.value().toStringUtf8());
    return rows.toList() + " " + step.keys().stream().map(ByteString::toStringUtf8).toList();
  }
}
