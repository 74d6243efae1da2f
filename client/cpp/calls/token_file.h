// TokenFile: a bearer token that is read from a file, which may be rotated at any time.
//
// Thread: any.

#pragma once

#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::client {

class TokenFile {
 public:
  // The file must have one word of printable ASCII. A byte order mark, blanks and empty lines do
  // not count. An error never shows the content. `clock` must outlive the result.
  static absl::StatusOr<std::shared_ptr<TokenFile>> Open(const std::string& path,
                                                         const Clock& clock);

  TokenFile(std::string path, std::string token, const Clock& clock);

  // Reloads the file first if it was last read at least a minute ago.
  std::string Token();

  // Reloads the file. If that fails, the old token is kept.
  void Renew();

 private:
  const std::string path_;
  const Clock& clock_;
  Mutex mutex_;
  std::string token_ ABSL_GUARDED_BY(mutex_);
  MonoTime read_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client
