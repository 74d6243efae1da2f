package io.quorum.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.protobuf.ByteString;
import io.quorum.client.Position;
import java.util.List;
import org.junit.jupiter.api.Test;

class AdviceTest {
  @Test
  void storedBytesAreQuotedForBash() {
    String put = "to go, run: quorumctl put g:3 in '{\"offset\":\"5\"}' --if-value=";
    assertEquals(put + "'it'\\''s $a\\'", move("g", "in", "it's $a\\"));
    assertEquals(put + "$'\\x27\\x5c\\x0a\\xc3\\xa4a'", move("g", "in", "'\\\näa"));
  }

  @Test
  void nameWithDashIsNoOption() {
    String put = "to go, run: quorumctl put --if-value='x' -- ";
    assertEquals(put + "-g:3 in '{\"offset\":\"5\"}'", move("-g", "in", "x"));
    assertEquals(put + "g:3 -in '{\"offset\":\"5\"}'", move("g", "-in", "x"));
    assertEquals("quorumctl topic alter --x -- -g", Advice.topicCommand("alter", "-g", "--x"));
    assertEquals("quorumctl topic create 'a b' --x", Advice.topicCommand("create", "a b", "--x"));
  }

  @Test
  void bytesThatFitNoArgumentGetNoCommand() {
    for (String stored : List.of("", "a\0", "x".repeat(1025))) {
      assertEquals("to go, see docs/consume.md, \"Start again\"", move("g", "in", stored));
    }
  }

  private static String move(String group, String input, String stored) {
    return Advice.movePosition(
        "to go",
        new TopicPartition(group, 3),
        input,
        ByteString.copyFromUtf8(stored),
        new Position(5, 0, 0));
  }
}
