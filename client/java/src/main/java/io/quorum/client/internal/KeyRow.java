package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.quorum.client.KV;
import io.quorum.client.Token;
import io.quorum.v1.KeyEntry;
import java.time.Duration;
import java.util.Optional;

/** The {@link KV.Entry}. */
record KeyRow(
    ByteString key,
    ByteString value,
    String version,
    int partition,
    Token token,
    Optional<Duration> ttl)
    implements KV.Entry {
  /** The request must have had the flag {@code binary}. */
  static KV.Entry of(KeyEntry entry) {
    return new KeyRow(
        entry.getBinaryKey(),
        entry.getBinaryValue(),
        entry.getVersion(),
        entry.getPartition(),
        new Token(entry.getLeaderEpoch(), entry.getOffset()),
        entry.hasTtl()
            ? Optional.of(Duration.ofMillis(Time.millis(entry.getTtl())))
            : Optional.empty());
  }
}
