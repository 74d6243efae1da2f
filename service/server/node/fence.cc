#include "service/server/node/fence.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/fatal_error.h"
#include "service/server/process/exit.h"
#include "storage/directory/acked_floor.h"
#include "storage/directory/data_directory.h"

namespace quorum::server {

void EndOfFenced(const std::string& data_dir, const std::string& reason, bool for_good) {
  if (!for_good) {
    EndWith(IdentityError(kFenced, reason.empty()
                                       ? "A newer process of this data directory has registered."
                                       : reason));
  }
  const std::string why =
      absl::StrCat("The cluster has refused ", data_dir, " permanently: ", reason,
                   ". Empty it and run `quorumd format --join`.");
  const std::optional<FatalError> error =
      storage::AckedFloor::Fence(storage::FloorPath(data_dir), why);
  LOG_IF(ERROR, error.has_value())
      << "the refusal could not be written into the directory: " << *error;
  EndWith(IdentityError(kFenced, why));
}

bool FencedNotice::Look(const KnownStarts& starts, MonoTime now) {
  const MonoTime said = starts.fenced_at();
  const bool fenced = starts.is_refused() || (said != KnownStarts::kNoTime && now - said < kLength);
  LOG_IF(WARNING, fenced && !fenced_)
      << "a peer does not count this start of the data directory: it has heard of writes or starts "
         "that the directory does not remember; the node is not ready until that peer counts "
         "it; run `quorumctl doctor`";
  fenced_ = fenced;
  return fenced;
}

}  // namespace quorum::server
