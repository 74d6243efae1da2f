package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.quorum.client.KV;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/** One call of {@link KV#getMany}: ordinary Gets, of which the loop keeps a window open. */
final class ManyGets {
  // Two full batches.
  private static final int OPEN_MAX = 256;

  private final TopicKeys topic;
  private final List<ByteString> keys;
  private final List<Optional<KV.Entry>> entries;
  private final CallGroup calls = new CallGroup();
  private final Outcome<List<Optional<KV.Entry>>> outcome = new Outcome<>();
  private int started;
  private int answered;

  ManyGets(TopicKeys topic, List<ByteString> keys) {
    this.topic = topic;
    this.keys = keys;
    entries = new ArrayList<>(Collections.nCopies(keys.size(), Optional.empty()));
  }

  /** Runs in a user's thread. */
  List<Optional<KV.Entry>> await() {
    EventLoop loop = topic.client().loop;
    loop.execute(this::advance);
    return outcome.await(() -> loop.execute(() -> fail(Failure.interrupted())));
  }

  private void advance() {
    if (answered == keys.size()) {
      outcome.succeed(Collections.unmodifiableList(entries));
    }
    while (!outcome.isDecided() && started < Math.min(keys.size(), answered + OPEN_MAX)) {
      int index = started++;
      topic
          .newGet(keys.get(index))
          .within(calls)
          .start(
              topic.timeoutMs(),
              answer -> {
                entries.set(index, KeyRow.in(answer));
                answered++;
                advance();
              },
              this::fail);
    }
  }

  private void fail(Failure cause) {
    if (!outcome.isDecided()) {
      outcome.fail(cause);
      calls.close(cause);
    }
  }
}
