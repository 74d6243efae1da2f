package io.quorum.client.internal;

import io.quorum.client.Position;
import io.quorum.client.Start;
import io.quorum.client.TailEvent;

/** Keeps the rows of one partition current. */
final class TableFeed implements TailMultiplexer.Subscriber {
  final TopicPartition place;
  final Rows rows;
  final TailMultiplexer.Subscription subscription;
  private final Runnable onUpdate;

  /**
   * Any thread may make the object.
   *
   * @param topicId 0 if it is unknown
   * @param onUpdate runs after each message, and once after the rows have failed
   */
  TableFeed(
      TailMultiplexer multiplexer,
      TopicPartition place,
      long topicId,
      long bytesMax,
      Runnable onUpdate) {
    this.place = place;
    this.onUpdate = onUpdate;
    var start = new Position(0, 0, topicId);
    rows = new Rows(start, bytesMax);
    subscription = multiplexer.newSubscription(new Cursor(place, Start.from(start)), this);
  }

  /** After a reset, the rows may hold records that a recovery has given up. */
  boolean has(long offset) {
    return subscription.isLive() && !rows.isLoading() && rows.nextOffset() >= offset;
  }

  @Override
  public void onEvent(TailEvent event) {
    rows.onEvent(event);
  }

  @Override
  public void onBoundary(Position position) {
    rows.onBoundary(position);
  }

  @Override
  public void onMessage(int bytes) {
    if (rows.failure() != null) {
      subscription.cancel();
    }
    onUpdate.run();
  }

  @Override
  public void onFailure(Failure failure) {
    rows.fail(failure);
    onUpdate.run();
  }
}
