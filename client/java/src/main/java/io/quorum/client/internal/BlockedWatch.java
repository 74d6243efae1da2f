package io.quorum.client.internal;

import java.lang.System.Logger.Level;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Warns while a member cannot work, because the member itself only keeps retrying. */
final class BlockedWatch {
  private static final long LOOK_MS = 2500;
  // A failover takes less than these looks, and needs no warning.
  static final int LOOKS_TO_WARN = 3;
  private static final int LOOKS_BETWEEN_WARNINGS = 4;

  private final Cluster cluster;
  private final String topic;
  private final String group;
  private final LeadSession session;
  private final Collection<OwnedShard> claims;
  private final EventLoop.Timer timer;
  // For each place with an obstacle, the number of looks in a row that have found one.
  private Map<String, Integer> sightings = Map.of();
  private long looks;
  private long warnedAtLook = -LOOKS_BETWEEN_WARNINGS;
  private @Nullable UnaryCall<?, ?> question;
  private final UnownedWatch unowned = new UnownedWatch();
  private int partitions;

  /** Any thread may make the object. {@code claims} is a live view. */
  BlockedWatch(
      Cluster cluster,
      String topic,
      String group,
      LeadSession session,
      Collection<OwnedShard> claims) {
    this.cluster = cluster;
    this.topic = topic;
    this.group = group;
    this.session = session;
    this.claims = claims;
    timer = cluster.loop.newTimer();
  }

  void start() {
    timer.set(LOOK_MS, this::look);
  }

  void stop() {
    timer.cancel();
    if (question != null) {
      question.cancel();
    }
  }

  void onJoined(int partitionCount) {
    partitions = partitionCount;
  }

  private void look() {
    start();
    looks++;
    Map<String, String> obstacles = obstacles();
    var counts = new HashMap<String, Integer>();
    obstacles.keySet().forEach(place -> counts.put(place, sightings.getOrDefault(place, 0) + 1));
    sightings = counts;
    obstacles.keySet().removeIf(place -> counts.getOrDefault(place, 0) < LOOKS_TO_WARN);
    if (!obstacles.isEmpty() && looks - warnedAtLook >= LOOKS_BETWEEN_WARNINGS) {
      warnedAtLook = looks;
      var first = obstacles.entrySet().iterator().next();
      String others = obstacles.size() > 1 ? " and " + (obstacles.size() - 1) + " more" : "";
      String text = "the member of %s is blocked on %s%s: %s";
      Log.write(Level.WARNING, text.formatted(topic, first.getKey(), others, first.getValue()));
    }
    // A grant that the log refuses reaches no member, so only the coordinator knows of it.
    if (!session.isJoined() || claims.size() >= partitions) {
      unowned.forget();
    } else if (question == null && unowned.look()) {
      askForOwners();
    }
  }

  /** Returns the cause for each place. */
  private Map<String, String> obstacles() {
    var found = new LinkedHashMap<String, String>();
    claims.forEach(shard -> shard.addObstacles(found));
    Integer index = unowned.partition();
    if (index != null && session.isJoined()) {
      String cause = "no member owns it; it may have no leader, or a full disk";
      found.putIfAbsent("" + new TopicPartition(topic, index), cause);
    }
    Failure failure = session.obstacle();
    if (failure != null) {
      found.putIfAbsent("" + new TopicPartition(topic, 0), "no coordinator answers: " + failure);
    }
    return found;
  }

  private void askForOwners() {
    var call = Requests.describeOwners(cluster, topic, group);
    question = call;
    call.start(
        Retry.ATTEMPT_MS,
        answer -> {
          question = null;
          unowned.note(answer.getOwners());
        },
        failure -> {
          question = null;
          unowned.forget();
        });
  }
}
