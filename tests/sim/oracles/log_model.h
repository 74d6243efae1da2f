// LogModel: a naive replay of one committed log from its first record. The model never forgets a
// record and shares no rule with the shard or the fold. So it can say what the state at each point,
// each image and the table of each reader must be.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/log/log_start.h"
#include "base/log/record_codec.h"
#include "base/time.h"
#include "tests/sim/oracles/replica_log.h"

namespace quorum::sim {

// The last record of each key that is not deleted.
class Table {
 public:
  void Apply(const DecodedRecord& record);
  // Applies the records of a record image. False if the bytes are not one.
  bool ApplyImage(const std::string& bytes, Offset end);
  // A record image with the rows, after the bytes of an `application` if there are any.
  std::string ToImage(const std::string& application) const;
  // Null if the key has no value.
  const DecodedRecord* Find(const std::string& key) const {
    const auto found = rows_.find(key);
    return found == rows_.end() ? nullptr : &found->second;
  }
  // Empty if both tables are equal.
  std::string Difference(const Table& expected) const;

 private:
  std::map<std::string, DecodedRecord> rows_;
};

class LogModel {
 public:
  // The model of a restored log invents the records of its backup. `log` must outlive the model.
  LogModel(const ReplicaLog* log, Duration producer_expiry, size_t producers_max = SIZE_MAX);

  // Replays the batches that were committed since the last call.
  void Advance();

  // A recovery has replaced the log of `lost` from `end` on. A replica may have installed a start
  // or an image below that offset whose adoption is lost. It may keep them.
  void KeepAdoptions(const LogModel& lost, Offset end);

  // The table that the records in [from, end) make.
  Table Fold(Offset from, Offset end) const;
  const std::vector<DecodedRecord>& records() const { return records_; }
  // The states at all points. They have no candidates and no digest, whose values are not promised.
  const std::map<Offset, PointState>& points() const { return points_; }
  // The state at the end of the log, without producers.
  const PointState& now() const { return now_; }
  // Whether the log has ever adopted this start, or this image.
  bool HasAdopted(Offset start) const { return starts_.count(start) > 0; }
  bool HasAdopted(const ImageId& image) const { return images_.count(image) > 0; }

 private:
  void Take(const RecordBatch& batch);
  ProducerState& Touch(int64_t id, Offset offset);
  void TakePoint(const LogPoint& point);

  const ReplicaLog& log_;
  const int64_t expiry_ms_;
  const size_t producers_max_;
  size_t taken_ = 0;
  bool has_point_ = false;
  PointState now_;
  std::map<int64_t, ProducerState> producers_;
  std::vector<DecodedRecord> records_;
  std::map<Offset, PointState> points_;
  std::set<Offset> starts_ = {Offset(0)};
  std::set<ImageId> images_ = {ImageId()};
};

}  // namespace quorum::sim
