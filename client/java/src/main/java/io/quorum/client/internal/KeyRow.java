package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.quorum.client.KV;
import io.quorum.client.Token;
import io.quorum.v1.GetKeyResponse;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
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

  static Optional<KV.Entry> in(GetKeyResponse answer) {
    return answer.hasEntry() ? Optional.of(of(answer.getEntry())) : Optional.empty();
  }

  /** Returns the entries that a Txn has put. The answer lacks their values. */
  static List<KV.Entry> ofPuts(TxnRequest request, TxnResponse answer) {
    var entries = new ArrayList<KV.Entry>();
    for (int i = 0; i < request.getPutsCount(); i++) {
      ByteString value = request.getPuts(i).getBinaryValue();
      entries.add(of(answer.getEntries(i).toBuilder().setBinaryValue(value).build()));
    }
    return Collections.unmodifiableList(entries);
  }
}
