package io.quorum.client.internal;

import io.quorum.v1.AppendBatchResponse;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.ConsumeResponse;
import io.quorum.v1.DescribeTopicResponse;
import io.quorum.v1.GetResponse;
import io.quorum.v1.LeadResponse;
import io.quorum.v1.ListOffsetsResponse;
import io.quorum.v1.SnapshotKind;
import io.quorum.v1.TailManyResponse;
import io.quorum.v1.TailResponse;
import io.quorum.v1.TxnResponse;
import java.util.List;
import java.util.function.Predicate;

/**
 * Finds the answers that break the schema's rules in a way that would make the library throw. Such
 * an answer counts as lost, so it costs one attempt, and not the whole client.
 */
final class Answers {
  static final Failure MALFORMED = Failure.lost("the node's response is malformed");

  private Answers() {}

  static boolean isSound(Object message) {
    return switch (message) {
      case CommitResponse commit -> isSound(commit.getTxn());
      case TxnResponse txn ->
          all(txn.getEntriesList(), entry -> isPlace(entry.getOffset(), entry.getLeaderEpoch()));
      case GetResponse get -> isPlace(get.getNextOffset(), get.getLeaderEpoch());
      case AppendBatchResponse appended ->
          all(appended.getTopicsList(), topic -> all(topic.getPartitionsList(), Answers::isCommit));
      case TailManyResponse tails ->
          all(tails.getEntriesList(), entry -> isTail(entry.getResponse()));
      case ListOffsetsResponse ends -> all(ends.getTopicsList(), Answers::hasEnds);
      case DescribeTopicResponse described -> described.getTopic().getPartitionCount() > 0;
      case LeadResponse lead ->
          !lead.hasJoined()
              || (Time.millis(lead.getJoined().getTimeout()) > 0
                  && Time.millis(lead.getJoined().getHeartbeatInterval()) > 0);
      case ConsumeResponse consumed ->
          !consumed.hasTimeout() || Time.millis(consumed.getTimeout()) > 0;
      default -> true;
    };
  }

  private static boolean isCommit(AppendBatchResponse.Partition outcome) {
    return isPlace(outcome.getCommitted().getBaseOffset(), outcome.getCommitted().getLeaderEpoch());
  }

  private static boolean hasEnds(ListOffsetsResponse.Topic topic) {
    return (topic.hasError() || topic.getPartitionsCount() > 0)
        && all(
            topic.getPartitionsList(),
            end -> end.hasError() || isPlace(end.getLatestOffset(), end.getLeaderEpoch()));
  }

  private static boolean isTail(TailResponse tail) {
    TailResponse.Reset reset = tail.getReset();
    return isPlace(tail.getRecords().getNextOffset(), tail.getLastEpoch())
        && isPlace(tail.getProgress().getNextOffset(), 0)
        && isPlace(reset.getStartOffset(), 0)
        && isPlace(reset.getSnapshot().getEndOffset(), 0)
        && !(reset.getKind() == SnapshotKind.SNAPSHOT_KIND_RESTORED && reset.hasStartOffset())
        && all(
            tail.getRecords().getBatchesList(),
            batch ->
                isPlace(batch.getBaseOffset(), batch.getLeaderEpoch())
                    && (batch.getRecordsCount() == 0 || batch.getRecords(0).getOffsetDelta() >= 0));
  }

  private static boolean isPlace(long offset, long epoch) {
    return offset >= 0 && offset <= 1L << 62 && epoch >= 0;
  }

  private static <T> boolean all(List<T> parts, Predicate<T> isSound) {
    for (T part : parts) {
      if (!isSound.test(part)) {
        return false;
      }
    }
    return true;
  }
}
