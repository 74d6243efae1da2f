package io.quorum.client.internal;

import io.quorum.v1.LeadResponse;
import java.lang.System.Logger.Level;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;

/** Warns while a member cannot work, because the member itself only keeps retrying. */
final class BlockedWatch {
  private static final long LOOK_MS = 2500;
  // A failover takes less than these looks, and needs no warning.
  private static final int LOOKS_TO_WARN = 3;
  private static final int LOOKS_BETWEEN_WARNINGS = 4;

  private final String topic;
  private final LeadSession session;
  private final Collection<OwnedShard> claims;
  private final EventLoop.Timer timer;
  // For each place with an obstacle, the number of looks in a row that have found one.
  private Map<String, Long> sightings = Map.of();
  private long looks;
  private long warnedAtLook = -LOOKS_BETWEEN_WARNINGS;

  /** Any thread may make the object. {@code claims} is a live view. */
  BlockedWatch(EventLoop loop, String topic, LeadSession session, Collection<OwnedShard> claims) {
    this.topic = topic;
    this.session = session;
    this.claims = claims;
    timer = loop.newTimer();
  }

  void start() {
    timer.set(LOOK_MS, this::look);
  }

  void stop() {
    timer.cancel();
  }

  private void look() {
    start();
    looks++;
    Map<String, String> obstacles = obstacles();
    var counts = new HashMap<String, Long>();
    obstacles.keySet().forEach(place -> counts.put(place, sightings.getOrDefault(place, 0L) + 1));
    // A grant that the log refuses reaches no member, so only the coordinator knows of it.
    LeadResponse.Unowned unowned = session.unowned();
    if (unowned != null) {
      String place = "" + new TopicPartition(topic, unowned.getPartition());
      String reason = unowned.getReason().isEmpty() ? "" : ": " + unowned.getReason();
      obstacles.putIfAbsent(place, "the partition stays unowned" + reason);
      counts.merge(place, 1 + Time.millis(unowned.getDuration()) / LOOK_MS, Math::max);
    }
    sightings = counts;
    obstacles.keySet().removeIf(place -> counts.getOrDefault(place, 0L) < LOOKS_TO_WARN);
    if (!obstacles.isEmpty() && looks - warnedAtLook >= LOOKS_BETWEEN_WARNINGS) {
      warnedAtLook = looks;
      var first = obstacles.entrySet().iterator().next();
      String others = obstacles.size() > 1 ? " and " + (obstacles.size() - 1) + " more" : "";
      Log.write(
          Level.WARNING,
          "the member of %s is blocked on %s%s: %s"
              .formatted(topic, first.getKey(), others, first.getValue()));
    }
  }

  /** Returns the cause for each place. */
  private Map<String, String> obstacles() {
    var found = new LinkedHashMap<String, String>();
    claims.forEach(shard -> shard.addObstacles(found));
    Failure failure = session.obstacle();
    if (failure != null) {
      found.putIfAbsent("" + new TopicPartition(topic, 0), "no coordinator answers: " + failure);
    }
    return found;
  }
}
