// PacedReader reads the pages of a long download, in sizes that suit the link.
//
// Thread: the main thread.

#pragma once

#include "base/system_clock.h"
#include "client/cpp/admin/piece_size.h"
#include "client/error.h"
#include "client/quorumctl/cli/session.h"
#include "client/read.h"

namespace quorum::client::quorumctl {

class PacedReader {
 public:
  explicit PacedReader(const Session& session) : session_(session) {}

  Result<v1::ReadResponse> Read(ReadSpec spec) {
    spec.max_bytes = size_.bytes();
    const MonoTime began = clock_.Now();
    Result<v1::ReadResponse> page = ReadLog(session_.client, spec, session_.Call());
    if (page.ok()) size_.Note(page.value().ByteSizeLong(), clock_.Now() - began);
    return page;
  }

 private:
  const Session& session_;
  const SystemClock clock_{};
  PieceSize size_;
};

}  // namespace quorum::client::quorumctl
