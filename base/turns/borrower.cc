#include "base/turns/borrower.h"

#include <utility>

namespace quorum {
namespace {

thread_local Borrower* t_borrower = nullptr;

}  // namespace

Borrower::Borrower() { t_borrower = this; }

Borrower::~Borrower() {
  t_borrower = nullptr;
  if (loop_ != nullptr) loop_->WakeOwner();
}

bool Borrower::Offer(const std::shared_ptr<Loop>& loop) {
  if (t_borrower == nullptr) return false;
  // Further loops run on their own threads, so that they run side by side.
  if (t_borrower->loop_ == nullptr) t_borrower->loop_ = loop;
  return t_borrower->loop_ == loop;
}

void Borrower::Run() {
  t_borrower = nullptr;
  if (const std::shared_ptr<Loop> loop = std::exchange(loop_, nullptr)) loop->RunBorrowed();
}

}  // namespace quorum
