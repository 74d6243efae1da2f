package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import io.grpc.Status;
import io.quorum.client.KV;
import io.quorum.v1.KeyServiceGrpc;
import io.quorum.v1.WatchRequest;
import io.quorum.v1.WatchResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * The {@link KV.Watch}. The loop follows the stream, and the user's thread applies its messages. So
 * the map changes only within a step, and needs no copy.
 */
final class KeyWatch implements KV.Watch, Resource, Call.Listener<WatchResponse> {
  private static final long HEARTBEAT_MS = 1000;
  private static final long SILENCE_MS = 3 * HEARTBEAT_MS;
  private static final int READ_AHEAD = 8;

  private record Update(WatchResponse message, boolean synced) {}

  private final ClientCore client;
  private final WatchRequest.Builder request;
  private final Retry retry;
  private final KeyMirror mirror = new KeyMirror();
  private final BlockingQueue<Update> updates = new LinkedBlockingQueue<>();
  private final AtomicReference<@Nullable Failure> failure = new AtomicReference<>();
  private @Nullable Call<WatchRequest, WatchResponse> call;
  private boolean synced;
  // The step that waits for room in the queue.
  private @Nullable Runnable paused;

  KeyWatch(ClientCore client, WatchRequest.Builder request) {
    this.client = client;
    this.request = request.setBinary(true).setProgressInterval(Time.duration(HEARTBEAT_MS));
    retry = new Retry(client.cluster, SILENCE_MS);
  }

  void open() {
    client.loop.execute(this::connect);
  }

  @Override
  public KV.Changes take() throws InterruptedException {
    return poll(Duration.ofMillis(Time.NEVER)).orElseThrow();
  }

  @Override
  public Optional<KV.Changes> poll(Duration timeout) throws InterruptedException {
    long nanos = Math.max(0, Checks.waitNanos(timeout));
    long began = System.nanoTime();
    while (true) {
      throwIfFailed();
      Update update = updates.poll(nanos - (System.nanoTime() - began), NANOSECONDS);
      if (update == null) {
        return Optional.empty();
      }
      client.loop.execute(this::resume);
      mirror.stage(update.message);
      if (mirror.bytes() > client.tableBytesMax) {
        String text =
            "the watched keys need more than %d bytes; raise tableBytesMax, or watch fewer"
                .formatted(client.tableBytesMax);
        abort(Failure.local(Status.Code.RESOURCE_EXHAUSTED, "", text));
      } else if (update.synced) {
        Optional<KV.Changes> step = mirror.publish();
        if (step.isPresent()) {
          return step;
        }
      }
    }
  }

  @Override
  public void close() {
    abort(Failure.closed("watch"));
  }

  /** Any thread may call this. */
  @Override
  public void abort(Failure cause) {
    if (failure.compareAndSet(null, cause)) {
      // Wakes the thread that polls.
      updates.add(new Update(WatchResponse.getDefaultInstance(), false));
      client.loop.execute(this::disconnect);
      client.forget(this);
    }
  }

  @Override
  public void onMessage(WatchResponse message) {
    var stream = requireNonNull(call);
    synced = message.getSynced() || (synced && !message.getReset());
    if (synced) {
      retry.reset();
      retry.markEstablished();
    }
    request.setResumeToken(message.getResumeToken());
    if (message.getReset() || message.getSynced() || message.getEntriesCount() > 0) {
      updates.add(new Update(message, synced));
    }
    stream.expectNothing();
    whenRoom(() -> {
      stream.requestNext();
      stream.expect(HEARTBEAT_MS, retry.attemptMs(false));
    });
  }

  @Override
  public void onEnd(@Nullable Failure status) {
    Failure cause = Call.orEarlyEnd(status);
    client.cluster.blame(requireNonNull(call).connection, cause);
    whenRoom(() -> reconnect(cause));
  }

  private void throwIfFailed() {
    Failure cause = failure.get();
    if (cause != null) {
      throw cause.toRefusal();
    }
  }

  private void whenRoom(Runnable step) {
    paused = step;
    resume();
  }

  private void resume() {
    Runnable step = paused;
    if (step != null && updates.size() < READ_AHEAD && failure.get() == null) {
      paused = null;
      step.run();
    }
  }

  private void connect() {
    client.cluster.acquire(
        connection -> {
          if (failure.get() == null) {
            synced = false;
            call = new Call<>(connection, KeyServiceGrpc.getWatchMethod(), this);
            call.send(request.setClusterId(client.cluster.id()).build());
            call.halfClose();
            call.expect(0, retry.attemptMs(false));
          }
        },
        this::reconnect);
  }

  private void reconnect(Failure cause) {
    if (failure.get() == null && !retry.schedule(cause, this::connect)) {
      abort(cause);
    }
  }

  private void disconnect() {
    retry.cancel();
    if (call != null) {
      call.cancel();
    }
  }
}
