package io.quorum.client;

/** A table that follows its partition in the background, through any outage. */
public interface Table extends TableView, AutoCloseable {
  /** Stops following the partition. The rows stay readable. */
  @Override
  void close();
}
