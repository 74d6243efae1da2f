package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.quorum.client.KV;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.WatchResponse;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/** The map of a watch. Changes wait aside until the stream is synced. It belongs to one thread. */
final class KeyMirror {
  // The memory of the objects around a key and its value.
  private static final int ROW_OVERHEAD = 300;

  private record Step(SortedMap<ByteString, KV.Entry> rows, List<ByteString> keys)
      implements KV.Changes {}

  private final SortedMap<ByteString, KV.Entry> rows =
      new TreeMap<>(ByteString.unsignedLexicographicalComparator());
  // An empty value stands for a deletion.
  private final SortedMap<ByteString, Optional<KV.Entry>> staged = new TreeMap<>(rows.comparator());
  private long bytes;
  private boolean published;

  /** The size that the map has with the staged changes. */
  long bytes() {
    return bytes;
  }

  void stage(WatchResponse message) {
    if (message.getReset()) {
      staged.clear();
      rows.keySet().forEach(key -> staged.put(key, Optional.empty()));
      bytes = 0;
    }
    for (KeyEntry sent : message.getEntriesList()) {
      KV.Entry entry = KeyRow.of(sent);
      Optional<KV.Entry> shown = Optional.ofNullable(rows.get(entry.key()));
      Optional<KV.Entry> next = sent.getDeleted() ? Optional.empty() : Optional.of(entry);
      bytes += size(next) - size(staged.getOrDefault(entry.key(), shown));
      if (next.equals(shown)) {
        staged.remove(entry.key());
      } else {
        staged.put(entry.key(), next);
      }
    }
  }

  /** Applies the staged changes. Only the first step may have none. */
  Optional<KV.Changes> publish() {
    var keys = new ArrayList<ByteString>();
    staged.forEach((key, next) -> {
      KV.Entry old = next.isPresent() ? rows.put(key, next.get()) : rows.remove(key);
      if (old == null || next.isEmpty() || !isRenewal(old, next.get())) {
        keys.add(key);
      }
    });
    staged.clear();
    if (published && keys.isEmpty()) {
      return Optional.empty();
    }
    published = true;
    return Optional.of(new Step(Collections.unmodifiableSortedMap(rows), List.copyOf(keys)));
  }

  private static boolean isRenewal(KV.Entry old, KV.Entry next) {
    return old.ttl().isPresent()
        && old.ttl().equals(next.ttl())
        && old.value().equals(next.value());
  }

  private static long size(Optional<KV.Entry> row) {
    return row.map(entry -> entry.key().size() + entry.value().size() + ROW_OVERHEAD).orElse(0);
  }
}
