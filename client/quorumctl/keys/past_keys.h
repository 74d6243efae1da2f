// PastKeys reads the history of a command's key or prefix, for `history`, `undo` and `--at`.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "client/quorumctl/keys/folded_state.h"
#include "client/quorumctl/keys/key_command.h"
#include "quorum/v1/history.pb.h"

namespace quorum::client::quorumctl {

struct PastKeys {
  using Entries = std::map<KeyPlace, v1::KeyEntry>;

  // Passes each page to `take`, until that returns false. A terminal shows the progress.
  std::optional<Error> Read(std::optional<int64_t> since_ms, std::optional<int64_t> until_ms,
                            const std::function<bool(const v1::HistoryResponse&)>& take) const;
  // The keys that had a value just before this time; with `among`, only those of its keys.
  Result<Entries> StateBefore(int64_t time_ms, const Entries* among = nullptr) const;
  // The state up to and including the time of --at. Warns if the topic is younger.
  Result<Entries> StateAt(int64_t time_ms) const;
  // Prints that state, as the verb `list` does. Refuses a time in the future.
  ExitCode PrintAt(int64_t time_ms) const;

  const Session& session;
  Target target;
  std::string key;
  bool by_prefix = true;
  bool keys_only = false;
  std::optional<uint64_t> topic_id = std::nullopt;
};

}  // namespace quorum::client::quorumctl
