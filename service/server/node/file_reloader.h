// FileReloader hot-reloads files that belong together, such as a certificate and its key. Each call
// of Round polls them once. New content is applied only if it is valid.
//
// Files may change one after the other, or be half written. So content is applied only when two
// polls in a row have read the same. Rejected content is retried in each poll, because a
// certificate may become valid later.
//
// Thread: one at a time. Round blocks while it reads.

#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/check.h"

namespace quorum::server {

template <typename Content>
class FileReloader {
 public:
  using Read = std::function<absl::StatusOr<Content>()>;
  // Validates the content, and applies it if it is valid.
  using Take = std::function<absl::Status(const Content&)>;

  // `name` is for the log.
  FileReloader(std::string name, Read read, Take take)
      : name_(std::move(name)), read_(std::move(read)), take_(std::move(take)) {}

  // The initial load, which is applied without waiting for a second poll.
  absl::Status Load() {
    seen_ = read_();
    return TakeSeen();
  }

  void Round() {
    absl::StatusOr<Content> read = read_();
    if (!(read == seen_)) {
      seen_ = std::move(read);
      warned_ = false;
      return;
    }
    if (seen_.ok() && in_use_ == *seen_) {
      LOG_IF(INFO, !fault_.ok()) << name_ << " holds the files in use again";
      fault_ = absl::OkStatus();
      return;
    }
    const absl::Status taken = TakeSeen();
    LOG_IF(INFO, taken.ok()) << name_ << " has changed, and this node uses the new files";
    LOG_IF(WARNING, !taken.ok() && !warned_)
        << "this node keeps what it has read before from " << name_ << ": " << taken.message();
    warned_ = !taken.ok();
  }

  // Why the content of the files was refused; OK if it is in use.
  const absl::Status& fault() const { return fault_; }

 private:
  absl::Status TakeSeen() {
    fault_ = seen_.ok() ? take_(*seen_) : seen_.status();
    if (fault_.ok()) in_use_ = *seen_;
    return fault_;
  }

  const std::string name_;
  const Read read_;
  const Take take_;
  absl::StatusOr<Content> seen_;
  std::optional<Content> in_use_;
  absl::Status fault_;
  // The caller of Load reports its error.
  bool warned_ = true;
};

}  // namespace quorum::server
