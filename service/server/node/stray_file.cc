#include "service/server/node/stray_file.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "service/base/check.h"
#include "service/base/fatal_error.h"
#include "storage/directory/data_directory.h"

namespace quorum::server {
namespace {

constexpr char kStrayFileName[] = "stray";

bool HasStrayFile(const std::string& data_dir) {
  return storage::FileExists(absl::StrCat(data_dir, "/", kStrayFileName));
}

}  // namespace

void LoadStrayFile(const std::string& data_dir, transport::Founding& founding) {
  if (HasStrayFile(data_dir)) founding.MarkStray();
}

void SaveStrayFile(const std::string& data_dir, const transport::Founding& founding) {
  if (!founding.stray() || HasStrayFile(data_dir)) return;
  const std::optional<FatalError> error =
      storage::ReplaceFile(data_dir, kStrayFileName, absl::StrCat(transport::kStrayReason, "\n"));
  if (!error.has_value()) return;
  LOG_FIRST_N(WARNING, 1) << "the next start will serve clients until the other founding calls: "
                          << error->message;
}

}  // namespace quorum::server
