package io.quorum.client;

import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.logging.Logger;

/** Takes the library's log messages that contain a text. */
final class CapturedLog implements AutoCloseable {
  private final Logger logger = Logger.getLogger("io.quorum.client");
  private final BlockingQueue<String> messages = new LinkedBlockingQueue<>();

  CapturedLog(String text) {
    logger.setFilter(
        record -> !record.getMessage().contains(text) || !messages.add(record.getMessage()));
  }

  String take() throws InterruptedException {
    return messages.take();
  }

  List<String> rest() {
    return List.copyOf(messages);
  }

  @Override
  public void close() {
    logger.setFilter(null);
  }
}
