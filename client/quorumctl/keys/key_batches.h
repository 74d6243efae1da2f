// KeyBatches makes many independent writes of keys with few calls: those of one partition share a
// Txn. A Txn is all or nothing, so a refused one is sent again without the writes that are to
// blame.
//
// Thread: one. Add and Flush block.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/key_calls.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

class KeyBatches {
 public:
  struct Write {
    // Its place in the input. The numbers must rise.
    int64_t number = 0;
    // If absent, the node chooses or refuses.
    std::optional<uint32_t> partition;
    // With `binary_key`.
    v1::TxnRequest::Put put;
    bool if_absent = false;
    // Another condition, unless it is empty.
    std::string if_version = {};
    // The write deletes the key of `put`.
    bool deletes = false;

    bool has_condition() const { return if_absent || !if_version.empty(); }
  };
  // All writes below `number` are done.
  struct Failure {
    int64_t number = 0;
    Error error;
  };

  using OnSkipped = std::function<void(const Write&, const Error&)>;

  // With `in_order`, no write is sent before all earlier ones are done, so only consecutive writes
  // share a Txn. `on_skipped` gets each write whose condition was false. It also gets the invalid
  // ones, which are otherwise a failure.
  KeyBatches(const Session& session, const Topic& topic, bool in_order,
             OnSkipped on_skipped = nullptr)
      : session_(session), topic_(topic), in_order_(in_order), on_skipped_(std::move(on_skipped)) {}

  void Add(Write write);
  void Flush();

  size_t written() const { return written_; }
  // The writes whose condition was false.
  size_t skipped() const { return skipped_; }
  // Final after Flush.
  const std::optional<Failure>& failure() const { return failure_; }

 private:
  struct Batch {
    std::vector<Write> writes;
    size_t bytes = 0;
  };

  void Flush(Batch* batch);
  void Send(std::vector<Write> writes);
  void Skip(const Write& write, const Error& error);
  // Returns false if the error does not name them.
  bool SkipFalseConditions(const Error& error, std::vector<Write>* writes);
  std::optional<Error> Commit(const std::vector<Write>& writes);

  const Session& session_;
  const Topic& topic_;
  const bool in_order_;
  const OnSkipped on_skipped_;
  KeyCalls calls_{session_.client.core(), topic_.name(), std::nullopt};
  std::map<std::optional<uint32_t>, Batch> batches_;
  size_t waiting_bytes_ = 0;
  size_t written_ = 0;
  size_t skipped_ = 0;
  std::optional<Failure> failure_;
};

}  // namespace quorum::client::quorumctl
