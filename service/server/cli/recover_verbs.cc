// `quorumd recover inspect` and `apply` (base/recovery/recovery_plan.h), and `unfence`
// (docs/adr/0010-which-start-counts.md).

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <iostream>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "base/recovery/read_files.h"
#include "base/recovery/recovery_files.h"
#include "base/system_clock.h"
#include "base/text/byte_source.h"
#include "base/text/shown.h"
#include "service/server/cli/verbs.h"
#include "service/server/process/entropy.h"
#include "service/server/process/exit.h"
#include "storage/directory/read_only_store.h"
#include "storage/layout/lost_majority.h"
#include "storage/rocksdb/rocks_engine.h"
#include "storage/rocksdb/rocks_store.h"

namespace quorum::server {
namespace {

// Makes the checks of a server's start, because a directory that cannot start is no survivor.
FatalOr<storage::FoundStore> ReadStore(const std::string& directory) {
  ASSIGN_OR_RETURN(const auto store,
                   storage::ReadOnlyStore::Open(directory, storage::RocksEngine()));
  ASSIGN_OR_RETURN(const storage::FoundStore found, store->ReadNode());
  const storage::ExpectedIdentity own{found.store.node.cluster_id, found.store.node.node};
  if (own.node < NodeId(1)) {
    return ConfigError(storage::kBadRequest,
                       "The directory has no node id yet, so it holds no replica. Leave it out.");
  }
  return store->Recover(own, storage::RecoveryBudget());
}

FatalOr<std::unique_ptr<storage::RocksStore>> OpenForWriting(const std::string& directory,
                                                             const storage::NodeIdentity& node,
                                                             const Clock& clock) {
  storage::StoreOptions options;
  options.directory = directory;
  options.expected = {node.cluster_id, node.node};
  options.writer.clock = &clock;
  options.start_nonce = DrawSeed();
  return storage::RocksStore::Open(options);
}

FatalOr<RecoveryPlan> ReadPlan(const std::string& plan_file, uint64_t accept_loss) {
  const bool piped = plan_file == "-";
  const absl::StatusOr<std::unique_ptr<text::DescriptorSource>> source =
      piped ? std::make_unique<text::DescriptorSource>(STDIN_FILENO)
            : text::DescriptorSource::Open(plan_file);
  absl::StatusOr<RecoveryPlan> decoded = source.ok() ? ReadRecoveryPlan(**source) : source.status();
  if (!decoded.ok()) {
    const bool unread = absl::IsUnavailable(decoded.status());
    return ConfigError(
        kUsage,
        absl::StrCat(piped ? "Standard input" : text::Shown(plan_file),
                     unread ? " cannot be read: " : " is no plan: ", decoded.status().message(),
                     ". Give the file that `quorumctl recover plan` has written."));
  }
  if (accept_loss != decoded->partitions.size()) {
    return ConfigError(kLossNotAccepted,
                       "The plan gives up acknowledged records, and nothing was changed. If you "
                       "accept that, give --accept-loss with the number that `quorumctl recover "
                       "plan` has printed for this plan.");
  }
  return *std::move(decoded);
}

// The plan is checked before the store is opened for writing, so that a refusal changes nothing. It
// is checked again afterwards, because the directory was not locked in between.
FatalOr<storage::RecoveryWrite> Apply(const std::string& data_dir, const RecoveryPlan& plan) {
  const SystemClock clock;
  ASSIGN_OR_RETURN(const storage::FoundStore found, ReadStore(data_dir));
  ASSIGN_OR_RETURN(auto write, storage::PrepareRecovery(found.store, plan, clock.WallTimeMs()));
  // The store is opened even without writes, because an interrupted run may not have synced its
  // own.
  bool durable = false;
  ASSIGN_OR_RETURN(auto store, OpenForWriting(data_dir, found.store.node, clock));
  ASSIGN_OR_RETURN(write, storage::PrepareRecovery(store->recovered(), plan, clock.WallTimeMs()));
  // A lost voter can never lift its refusal, and the plan accepts the loss of its records.
  for (const ReplicaKey& lost : plan.lost) store->recovered().starts->SetRefusedBy(lost, false);
  if (write.writes.empty()) return write;
  store->writer()->Submit(std::move(write.writes), [&durable] { durable = true; });
  store.reset();
  CHECK(durable) << "a store completes its writes when it closes";
  return write;
}

FatalError RiskOfUnfencing(const std::set<ReplicaKey>& voters) {
  const auto name = [](std::string* out, const ReplicaKey& voter) {
    absl::StrAppend(out, "node ", voter.id.value(), " (directory ", voter.directory.ToString(),
                    ")");
  };
  return ConfigError(
      kLossNotAccepted,
      absl::StrCat(
          "This directory has forgotten writes, as proven by ",
          absl::StrJoin(voters, " and ", name),
          ". If it votes, acknowledged records can be lost silently, and an epoch can get "
          "two leaders. Nothing was changed. Start the refusing nodes and replace this "
          "disk. If they are lost permanently and you accept the risk, give --accept-loss=",
          voters.size(), "."));
}

}  // namespace

std::optional<FatalError> RunInspect(const std::string& data_dir) {
  const FatalOr<storage::FoundStore> found = ReadStore(data_dir);
  if (!found.has_value()) {
    const FatalError& error = found.error();
    // A plan would give up replicas that only this user cannot read.
    if (absl::StrContains(error.message, std::strerror(EACCES))) return error;
    if (const auto rest = storage::SalvageReplicas(data_dir, storage::RocksEngine(), error)) {
      std::cout << EncodeInspection(storage::Inspect(*rest)) << std::flush;
    }
    return error;
  }
  std::cout << EncodeInspection(storage::Inspect(found->store));
  return std::nullopt;
}

std::optional<FatalError> RunApply(const std::string& data_dir, const std::string& plan_file,
                                   uint64_t accept_loss) {
  ASSIGN_OR_RETURN(const RecoveryPlan plan, ReadPlan(plan_file, accept_loss));
  ASSIGN_OR_RETURN(const storage::RecoveryWrite write, Apply(data_dir, plan));
  std::cout << "applied: bases=" << write.bases << " followers=" << write.followers
            << " superseded=" << write.superseded << " done_before=" << write.done_before
            << std::endl;
  return std::nullopt;
}

std::optional<FatalError> RunUnfence(const std::string& data_dir, uint64_t accept_loss) {
  ASSIGN_OR_RETURN(const storage::FoundStore found, ReadStore(data_dir));
  const std::set<ReplicaKey>& voters = found.starts.refused_by;
  if (!voters.empty()) {
    if (accept_loss != voters.size()) return RiskOfUnfencing(voters);
    const SystemClock clock;
    ASSIGN_OR_RETURN(auto store, OpenForWriting(data_dir, found.store.node, clock));
    // The store syncs the change when it closes.
    for (const ReplicaKey& voter : voters) store->recovered().starts->SetRefusedBy(voter, false);
  }
  std::cout << "unfenced: refusals=" << voters.size() << std::endl;
  return std::nullopt;
}

}  // namespace quorum::server
