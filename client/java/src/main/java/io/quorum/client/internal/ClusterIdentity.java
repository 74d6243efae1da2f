package io.quorum.client.internal;

import io.quorum.v1.DescribeClusterResponse;
import java.util.Collections;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Pins the cluster that answered first. A node behind a tunnel advertises an address that may
 * belong to another cluster on the client's side, and most clusters keep the default id.
 */
final class ClusterIdentity {
  private String clusterId = "";
  private @Nullable Integer foundingNumber;
  // Node ids with their directory ids, for a cluster without a founding number.
  private Set<String> nodes = Set.of();

  String clusterId() {
    return clusterId;
  }

  /** False until a node that has read the metadata log has answered. */
  boolean isKnown() {
    return foundingNumber != null || !nodes.isEmpty();
  }

  /** Returns null if the answer is from the pinned cluster, or is the first one. */
  @Nullable Failure check(DescribeClusterResponse answer) {
    if (!clusterId.isEmpty() && !clusterId.equals(answer.getClusterId())) {
      return Failure.otherCluster("the cluster " + answer.getClusterId() + ", not " + clusterId);
    }
    Integer number = answer.hasFoundingNumber() ? answer.getFoundingNumber() : null;
    Set<String> named =
        answer.getNodesList().stream()
            .map(node -> node.getNodeId() + "/" + node.getDirectoryId())
            .collect(Collectors.toSet());
    boolean sharesNode = !Collections.disjoint(nodes, named);
    boolean same =
        foundingNumber == null ? sharesNode || nodes.isEmpty() : foundingNumber.equals(number);
    if (!same) {
      boolean canTell =
          (foundingNumber != null && number != null) || (!named.isEmpty() && !sharesNode);
      return canTell
          ? Failure.otherCluster("another cluster with the same id " + clusterId)
          : Failure.notSent("the node has not loaded the metadata log yet");
    }
    clusterId = answer.getClusterId();
    foundingNumber = number;
    if (!named.isEmpty()) {
      nodes = named;
    }
    return null;
  }
}
