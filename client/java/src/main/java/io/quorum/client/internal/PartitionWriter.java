package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import io.quorum.client.Committed;
import io.quorum.client.Header;
import io.quorum.client.NewRecord;
import io.quorum.client.RefusedException;
import io.quorum.client.Writer;
import io.quorum.v1.Record;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Hands the appends of users' threads to a {@link Sequencer}. Any thread may call this class. */
final class PartitionWriter implements Writer {
  // The tag and the length of a record in a request.
  private static final int FRAME_BYTES = 5;

  private final ClientCore client;
  private final EventLoop loop;
  private final Sequencer sequencer;
  private final AppendBuffer buffer;
  private final AppendBuffer.@Nullable Scope scope;
  private final long timeoutMs;

  PartitionWriter(
      ClientCore client,
      Sequencer sequencer,
      AppendBuffer buffer,
      AppendBuffer.@Nullable Scope scope,
      long timeoutMs) {
    this.client = client;
    loop = client.loop;
    this.sequencer = sequencer;
    this.buffer = buffer;
    this.scope = scope;
    this.timeoutMs = timeoutMs;
  }

  @Override
  public Committed append(List<NewRecord> records) {
    return appendAndWait(null, records);
  }

  @Override
  public Committed appendIf(long expectedOffset, List<NewRecord> records) {
    Checks.atLeast("expectedOffset", expectedOffset, 0);
    return appendAndWait(new Condition(expectedOffset, false, 0), records);
  }

  @Override
  public CompletableFuture<Committed> send(List<NewRecord> records) {
    var future = new SendFuture();
    try {
      Append sent =
          submit(records, null, false, one -> loop.callbacks().execute(() -> deliver(one, future)));
      client.exit.afterSend(buffer, sent);
    } catch (RefusedException e) {
      Failure refusal = Failure.of(e);
      fail(future, refusal);
      client.exit.afterRefusal(buffer, refusal);
    }
    return future;
  }

  @Override
  public Writer withTimeout(Duration timeout) {
    long millis = Checks.positiveMillis("timeout", timeout);
    return new PartitionWriter(client, sequencer, buffer, scope, millis);
  }

  Committed appendAndWait(@Nullable Condition condition, List<NewRecord> records) {
    Append append = submit(records, condition, true, buffer::release);
    return append.outcome.await(
        () -> loop.execute(() -> sequencer.abandon(append, Failure.interrupted())));
  }

  /** Releases the memory last, so that slow callbacks slow down the senders. */
  private void deliver(Append append, SendFuture future) {
    try {
      Failure failure = append.outcome.failure();
      if (failure != null) {
        fail(future, failure);
      } else {
        future.complete(append.outcome.await(loop));
      }
    } finally {
      buffer.release(append);
    }
  }

  private void fail(SendFuture future, Failure failure) {
    buffer.report(future, scope, sequencer.place, failure);
    future.completeExceptionally(failure.toException());
  }

  private Append submit(
      List<NewRecord> records,
      @Nullable Condition condition,
      boolean awaited,
      Consumer<Append> onDecided) {
    if (requireNonNull(records, "records").isEmpty()) {
      throw new IllegalArgumentException("records is empty; an append needs at least one");
    }
    // Most appends have one record, and a list of one needs no array.
    List<Record> encoded =
        records.size() == 1
            ? List.of(encode(records.get(0)))
            : records.stream().map(PartitionWriter::encode).toList();
    long bytes = 0;
    for (Record one : encoded) {
      bytes += FRAME_BYTES + Integer.toUnsignedLong(one.getSerializedSize());
    }
    Append append;
    try {
      if (awaited && Thread.currentThread().isInterrupted()) {
        throw Failure.interrupted().toRefusal();
      }
      Checks.requestSize("the append", bytes);
      append = new Append(encoded, (int) bytes, condition, awaited, timeoutMs, onDecided);
      append.scope = scope;
      // A callback would wait for room that only its own thread can make.
      buffer.admit(append, !loop.inCallback());
    } catch (RefusedException e) {
      if (!sequencer.stopsAtFailureOf(awaited)) {
        throw e;
      }
      // The refusal takes its place in the queue, so that it stops exactly the later appends.
      append = new Append(List.of(), 0, null, awaited, timeoutMs, onDecided);
      append.scope = scope;
      append.refusal = Failure.of(e);
      buffer.admit(append, false);
    }
    Append admitted = append;
    loop.execute(() -> sequencer.add(admitted));
    return append;
  }

  private static Record encode(NewRecord record) {
    Record.Builder encoded = Record.newBuilder();
    if (requireNonNull(record, "record").key() != null) {
      encoded.setKey(record.key());
    }
    if (record.value() != null) {
      encoded.setValue(record.value());
    }
    if (record.timestamp() != null) {
      encoded.setTimestampMs(record.timestamp().toEpochMilli());
    }
    for (Header header : record.headers()) {
      var added = encoded.addHeadersBuilder().setName(header.name());
      if (header.value() != null) {
        added.setValue(header.value());
      }
    }
    return encoded.build();
  }
}
