package io.quorum.client.internal;

import java.util.function.Consumer;

/**
 * Limits the wait for the next message of one call. The limit starts again while a slow transfer
 * makes progress; see {@link Traffic}.
 */
final class Watchdog {
  private static final long GRACE_MS = 100;

  private final Connection connection;
  private final Consumer<Failure> onAbort;
  private final EventLoop.Timer timer;
  private long probeAt;
  private long expiresAt;
  private long patienceMs;
  // The size of the large requests that were sent since the last message.
  private long uploadBytes;

  Watchdog(Connection connection, Consumer<Failure> onAbort) {
    this.connection = connection;
    this.onAbort = onAbort;
    timer = connection.cluster.loop.newTimer();
    connection.calls.add(this);
  }

  void onSent(int bytes) {
    if (bytes >= Traffic.UPLOAD_BYTES_MIN) {
      uploadBytes += bytes;
      connection.traffic.beginUpload(bytes);
    }
  }

  /** Probes the node if no new expectation is set by {@code dueMs}, and aborts at the limit. */
  void expect(long dueMs, long limitMs) {
    probeAt = Time.now() + dueMs + Call.LATE_MS;
    expiresAt = Time.now() + limitMs;
    patienceMs = Math.max(limitMs, Call.LATE_MS + Connection.SILENCE_MS);
    arm();
  }

  void expectNothing() {
    timer.cancel();
  }

  void abort(Failure failure) {
    onAbort.accept(failure);
  }

  void stop() {
    timer.cancel();
    endUpload();
    connection.forget(this);
  }

  void endUpload() {
    if (uploadBytes > 0) {
      connection.traffic.endUpload(uploadBytes);
      uploadBytes = 0;
    }
  }

  private void arm() {
    timer.set(Math.min(probeAt, expiresAt) - Time.now(), this::onLate);
  }

  private void onLate() {
    long now = Time.now();
    Traffic traffic = connection.traffic;
    boolean uploading = uploadBytes > 0 && traffic.isUploading();
    long progressAt = uploading ? traffic.receivedAt() : traffic.congestedAt();
    expiresAt = Math.max(expiresAt, progressAt + patienceMs);
    if (now >= expiresAt) {
      // After a pause of this process, the timer runs before gRPC has read the socket.
      timer.set(now - expiresAt > GRACE_MS ? GRACE_MS : 0, () -> abort(Failure.timedOut()));
      return;
    }
    if (now >= probeAt) {
      probeAt = now + Call.LATE_MS;
      connection.suspect();
    }
    arm();
  }
}
