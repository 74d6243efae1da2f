package io.quorum.client.internal;

import io.quorum.client.Table;

/** The {@link Table}, which has a feed of its own. Any thread may call this class. */
final class OpenTable extends TableReader implements Table, Resource {
  OpenTable(ClientCore client, TailMultiplexer multiplexer, TopicPartition place) {
    super(client, new TableFeed(multiplexer, place, 0, client.tableBytesMax, () -> {}));
  }

  void load() {
    client.loop.execute(() -> {
      feed.subscription.reportPosition();
      feed.subscription.start();
    });
    sync();
  }

  @Override
  public void close() {
    stop(Failure.closed("table"));
  }

  /** The program has not closed the table, and so would take its rows for current. */
  @Override
  public void abort(Failure cause) {
    feed.rows.fail(cause);
    stop(cause);
  }

  private void stop(Failure cause) {
    end(cause);
    client.loop.execute(feed.subscription::cancel);
    client.forget(this);
  }
}
