package io.quorum.client.internal;

import io.quorum.client.Table;

/** The {@link Table}, which has a feed of its own. Any thread may call this class. */
final class OpenTable extends TableReader implements Table, Resource {
  OpenTable(ClientCore client, TailMultiplexer multiplexer, TopicPartition place) {
    super(client, new TableFeed(multiplexer, place, 0, client.tableBytesMax, () -> {}));
  }

  void load() {
    client.loop.execute(
        () -> {
          feed.subscription.reportPosition();
          feed.subscription.start();
        });
    sync();
  }

  @Override
  public void close() {
    abort(Failure.closed("table"));
  }

  @Override
  public void abort(Failure cause) {
    end(cause);
    client.loop.execute(feed.subscription::cancel);
    client.forget(this);
  }
}
