package io.quorum.client.internal;

import io.grpc.Status;
import io.quorum.client.RefusedException;
import io.quorum.v1.TopicDescription;

/**
 * An input and the topic of its positions, whose partition N belongs to the input's partition N.
 * Users' threads call this class.
 */
record ConsumerGroup(ClientCore client, String input, String name) {
  /** The input's partition count and policy, and whether the members always have standbys. */
  record Shape(int partitions, boolean compacted, boolean keepsStandbys) {}

  /** Throws INVALID_REQUEST if the topics do not fit. */
  Shape check() {
    if (input.equals(name)) {
      throw unfit("the group is the input itself; name a compacted topic for the positions");
    }
    TopicDescription topic = describe(input);
    String policy = policyOf(topic);
    if (policy.equals("snapshot")) {
      throw unfit(
          "the input has cleanup.policy=snapshot, and a snapshot is no sequence of events; use a"
              + " tail");
    } else if (policy.equals("compact")
        && topic.getConfigOrDefault("history.ms", "0").equals("0")) {
      throw unfit(
          "the input has cleanup.policy=compact without history.ms, and a snapshot is no sequence"
              + " of events; set history.ms with quorumctl topic alter");
    }
    TopicDescription group = describeGroup(topic);
    if (!policyOf(group).equals("compact")) {
      throw unfit("the group's topic needs cleanup.policy=compact; name another group");
    } else if (!group.getConfigOrDefault("key.partitioner", "none").equals("none")) {
      throw unfit(
          "the group's topic has key.partitioner, but each partition must hold the input's name as"
              + " a key; name another group");
    } else if (group.getPartitionCount() < topic.getPartitionCount()) {
      throw unfit(
          "the group has %d partitions, and the input %d"
                  .formatted(group.getPartitionCount(), topic.getPartitionCount())
              + Advice.growGroup(name, topic.getPartitionCount()));
    }
    return new Shape(
        topic.getPartitionCount(),
        policy.equals("compact"),
        group.getConfigOrDefault("lead.standbys", "0").equals("1"));
  }

  private TopicDescription describeGroup(TopicDescription topic) {
    try {
      return describe(name);
    } catch (RefusedException e) {
      if (!e.reason().equals("UNKNOWN_TOPIC_OR_PARTITION")) {
        throw e;
      }
      String text =
          "the group's topic does not exist" + Advice.createGroup(name, topic.getPartitionCount());
      throw new RefusedException(explain(text), e.code(), e.reason(), e.metadata());
    }
  }

  private TopicDescription describe(String topic) {
    return Requests.describeTopic(client.cluster, topic).await(client.timeoutMs).getTopic();
  }

  private static String policyOf(TopicDescription topic) {
    return topic.getConfigOrDefault("cleanup.policy", "none");
  }

  private RefusedException unfit(String problem) {
    return Failure.local(Status.Code.INVALID_ARGUMENT, "INVALID_REQUEST", explain(problem))
        .toRefusal();
  }

  private String explain(String problem) {
    return "cannot consume %s with the group %s: %s".formatted(input, name, problem);
  }
}
