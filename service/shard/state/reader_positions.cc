#include "service/shard/state/reader_positions.h"

#include "base/generation.h"
#include "base/plant.h"

namespace quorum::shard {

PositionFate FateOf(const ExposedLog& shown, const OffsetAndEpoch& position) {
  const bool has_seen = position.offset > Offset(0) && position.epoch > Epoch(0);
  if (!has_seen || Planted(Plant::kLostPositionIsServed)) return PositionFate::kKept;
  // This replica has missed a recovery, so its own records may be the lost ones. A leader's
  // answer is final, or a position from another history would be tried again without end.
  if (IsLaterGeneration(shown.epoch, position.epoch)) {
    return shown.leads ? PositionFate::kLost : PositionFate::kUndecided;
  }
  if (!IsLaterGeneration(position.epoch, shown.epoch)) return PositionFate::kKept;
  const OffsetAndEpoch start = shown.log.StartPoint();
  if (position.epoch < start.epoch) {
    if (position.offset > start.offset) return PositionFate::kLost;
    // A start that is older than the recovery stands for the records that the reader has seen.
    return IsLaterGeneration(position.epoch, start.epoch) ? PositionFate::kTrimmed
                                                          : PositionFate::kKept;
  }
  const OffsetAndEpoch end =
      shown.log.epochs().EndOf(position.epoch, start.offset, shown.log.end());
  if (end.epoch == position.epoch && end.offset >= position.offset) return PositionFate::kKept;
  // The log may still get the reader's records, until a record of a later epoch is committed.
  return end.offset < shown.exposed ? PositionFate::kLost : PositionFate::kUndecided;
}

Epoch EpochBefore(const ExposedLog& shown, Offset offset) {
  if (offset == Offset(0)) return Epoch(0);
  if (offset <= shown.log.start()) return shown.log.epochs().base();
  return offset <= shown.exposed ? shown.log.epochs().EpochAt(Offset(offset.value() - 1))
                                 : Epoch(0);
}

// An image that was just installed may end above the log. Every leader from the replica's epoch on
// holds its records, so that epoch stands in.
Epoch EpochOfImage(const ExposedLog& shown, const ImageId& image) {
  const bool above = image.end > shown.exposed && image.end > shown.log.start();
  return above ? shown.epoch : EpochBefore(shown, image.end);
}

}  // namespace quorum::shard
