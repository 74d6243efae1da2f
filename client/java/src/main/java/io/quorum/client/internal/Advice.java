package io.quorum.client.internal;

import java.util.regex.Pattern;

/**
 * The commands that messages suggest. Each is the end of its message, and is safe to paste into a
 * shell. Valid names need no quotes, so an invalid one gets no command.
 */
final class Advice {
  private static final Pattern NAME = Pattern.compile("(?!\\.\\.?$)[A-Za-z0-9._-]{1,249}");

  private Advice() {}

  static String repair(String group, TopicPartition input) {
    return seek("; ", group, "--repair", input);
  }

  static String skip(String group, TopicPartition input, long offset, long topicId) {
    String options = "--skip=" + offset + " --topic-id=" + Long.toUnsignedString(topicId);
    return seek("; to skip the record, ", group, options, input);
  }

  static String createGroup(String group, int partitions) {
    String words =
        "topic create --partitions="
            + partitions
            + " --config=cleanup.policy=compact --config=segment.bytes=1MiB";
    return isValid(group) ? command("; to create it, ", words, group) : "";
  }

  static String growGroup(String group, int partitions) {
    String words = "topic alter --partitions=" + partitions + " --force";
    return isValid(group) ? command("; to grow the group, ", words, group) : "";
  }

  private static String seek(String leadIn, String group, String options, TopicPartition input) {
    return isValid(group) && isValid(input.topic())
        ? command(leadIn, "seek --group=" + group + " " + options, input.toString())
        : "";
  }

  private static String command(String leadIn, String words, String operand) {
    return leadIn + "run: quorumctl " + words + " -- " + operand;
  }

  private static boolean isValid(String name) {
    return NAME.matcher(name).matches();
  }
}
