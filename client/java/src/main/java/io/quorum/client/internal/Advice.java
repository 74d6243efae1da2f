package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.quorum.client.Position;
import java.util.stream.IntStream;

/** The commands that messages suggest. Each ends its message, and is safe to paste into bash. */
final class Advice {
  private static final int QUOTED_BYTES_MAX = 1024;

  private Advice() {}

  /** Returns {@code quorumctl topic VERB}. The options must need no quotes. */
  static String topicCommand(String verb, String topic, String options) {
    return command("topic " + verb, topic.startsWith("-"), word(topic), options);
  }

  /**
   * Returns the advice to replace a stored position. Its condition makes the command harmless if it
   * runs late or twice.
   */
  static String movePosition(
      String purpose, TopicPartition group, String input, ByteString stored, Position next) {
    if (stored.isEmpty()
        || stored.size() > QUOTED_BYTES_MAX
        || bytesOf(stored).anyMatch(value -> value == 0)) {
      return withoutCommand(purpose);
    }
    String names =
        "%s:%s %s '%s'"
            .formatted(
                word(group.topic()), group.partition(), word(input), StoredPosition.format(next));
    boolean dashed = group.topic().startsWith("-") || input.startsWith("-");
    return purpose + ", run: " + command("put", dashed, names, "--if-value=" + quote(stored));
  }

  static String withoutCommand(String purpose) {
    return purpose + ", see docs/consume.md, \"Start again\"";
  }

  private static String command(String verb, boolean dashed, String names, String options) {
    return "quorumctl " + verb + " " + (dashed ? options + " -- " + names : names + " " + options);
  }

  private static String word(String name) {
    return name.matches("[A-Za-z0-9_.-]+") ? name : quote(ByteString.copyFromUtf8(name));
  }

  private static String quote(ByteString bytes) {
    if (bytesOf(bytes).allMatch(Advice::isPrintable)) {
      return "'" + bytes.toStringUtf8().replace("'", "'\\''") + "'";
    }
    var text = new StringBuilder("$'");
    for (int value : bytesOf(bytes).toArray()) {
      boolean plain = isPrintable(value) && value != '\\' && value != '\'';
      text.append(plain ? Character.toString(value) : "\\x%02x".formatted(value));
    }
    return text.append('\'').toString();
  }

  private static IntStream bytesOf(ByteString bytes) {
    return IntStream.range(0, bytes.size()).map(index -> Byte.toUnsignedInt(bytes.byteAt(index)));
  }

  private static boolean isPrintable(int value) {
    return value >= ' ' && value <= '~';
  }
}
