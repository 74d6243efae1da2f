// Lazy parsing of append requests: the records stay in their protobuf wire encoding.
//
// The problem: a parsed record takes over a hundred bytes, however short it is, and a valid
// AppendBatch may have three million records. So a limit on the parsed size (request_parser.h)
// would either refuse valid requests or not protect the node.
//
// The idea: only the other fields of the request are parsed. The node that appends a batch decodes
// one record at a time, and a node that forwards the batch copies its bytes.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/log/record_codec.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/request_reader.h"

namespace quorum::frontend {

// The `records` and `text_records` of one batch. Refers to the bytes of the request.
class WireRecords {
 public:
  // The protobuf field numbers of the two fields, in the message that holds them.
  struct Numbers {
    int records = 0;
    int text_records = 0;
  };
  using Visit = std::function<std::optional<CallError>(const RecordFields&)>;

  // `entry` is an encoded AppendRequest or AppendBatchRequest.Partition.
  WireRecords(absl::string_view entry, Numbers numbers);

  size_t size() const { return plain_count_ + text_count_; }
  bool has_both_kinds() const { return plain_count_ > 0 && text_count_ > 0; }

  // Calls `visit` for each record, in order, and returns its first error. Also returns an error for
  // a record that is malformed, that has a header without a name, or that has more headers than fit
  // into a record or into the node's memory.
  std::optional<CallError> ForEach(const ClientLimits& limits, const Visit& visit) const;

  // Adds the records to an encoded AppendBatchRequest.Partition.
  void AppendTo(std::string* partition) const;

  // Returns the parsed `records` of a batch that is short enough for a person to have typed it.
  // Returns none for other batches.
  google::protobuf::RepeatedPtrField<v1::Record> ParseIfShort() const;

 private:
  absl::string_view entry_;
  Numbers numbers_;
  size_t plain_count_ = 0;
  size_t text_count_ = 0;
};

// Parses all fields of `wire` except the records, like RequestReader::Parse. Fills `records` with
// one element for each batch, in the order of `request`: an AppendRequest or an AppendBatchRequest.
std::optional<CallError> ParseAppend(const RequestReader& reader, absl::string_view wire,
                                     google::protobuf::Message* request,
                                     std::vector<WireRecords>* records, size_t* parsed_bytes);

// The error for a record or a batch of `size` bytes. `what` says which of the two.
CallError RecordsTooLarge(const std::string& what, size_t limit, size_t size);

}  // namespace quorum::frontend
