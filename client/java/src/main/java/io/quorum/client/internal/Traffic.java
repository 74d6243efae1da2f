package io.quorum.client.internal;

import io.grpc.CallOptions;
import io.grpc.ClientStreamTracer;
import io.grpc.Metadata;

/**
 * Tells a slow connection from a dead one. On a slow link a large message takes many seconds, and
 * all other messages of the connection wait behind it. Starting again would only lengthen that
 * queue, so time limits count from the last progress.
 *
 * <p>gRPC reports the bytes of a response as they arrive. It cannot tell how much of a request has
 * arrived, so an upload counts as progress while the node is alive; see {@link SilenceProbe}.
 */
final class Traffic {
  /** A smaller request delays nothing. */
  static final int UPLOAD_BYTES_MIN = 4 << 10;

  // 128 kbit/s. An upload that takes longer has probably arrived, and lost its response.
  private static final long UPLOAD_BYTES_PER_MS_MIN = 16;

  // The threads of gRPC also write these two.
  private volatile long receivedAt = -Time.NEVER;
  private volatile long congestedAt = -Time.NEVER;
  private long uploadBytes;
  private long uploadsMovedAt;

  /** Returns options that make a call report to this object. */
  CallOptions observe(CallOptions options) {
    return options.withStreamTracerFactory(
        new ClientStreamTracer.Factory() {
          @Override
          public ClientStreamTracer newClientStreamTracer(
              ClientStreamTracer.StreamInfo info, Metadata headers) {
            return new Tracer();
          }
        });
  }

  /** The last time at which the node has sent anything. */
  long receivedAt() {
    return receivedAt;
  }

  /** The last time at which a slow transfer, which delays all calls, has made progress. */
  long congestedAt() {
    return congestedAt;
  }

  void onSlowProgress(long at) {
    receivedAt = Math.max(receivedAt, at);
    congestedAt = Math.max(congestedAt, at);
  }

  void beginUpload(long bytes) {
    if (uploadBytes == 0) {
      uploadsMovedAt = Time.now();
    }
    uploadBytes += bytes;
  }

  void endUpload(long bytes) {
    uploadsMovedAt = Time.now();
    uploadBytes -= bytes;
  }

  /** The longest time in which a further request is still on its way. */
  long uploadMsMax(int requestBytes) {
    return (uploadBytes + requestBytes) / UPLOAD_BYTES_PER_MS_MIN;
  }

  /** Whether unanswered requests may still be on their way. */
  boolean isUploading() {
    return Time.now() - uploadsMovedAt < uploadBytes / UPLOAD_BYTES_PER_MS_MIN;
  }

  private final class Tracer extends ClientStreamTracer {
    private volatile long messageBeganAt;

    @Override
    public void inboundMessage(int number) {
      messageBeganAt = Time.now();
    }

    @Override
    public void inboundWireSize(long bytes) {
      long now = Time.now();
      receivedAt = now;
      // Quick messages must not excuse another call, for which the node itself may be waiting.
      if (now - messageBeganAt >= Call.LATE_MS) {
        congestedAt = now;
      }
    }
  }
}
