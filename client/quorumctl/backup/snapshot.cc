// `quorumctl snapshot upload` and `snapshot download`.

#include <cstdint>
#include <cstdio>
#include <limits>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "client/producer.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/paced_reader.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/read.h"
#include "client/upload.h"

namespace quorum::client::quorumctl {
namespace {

struct SnapshotFacts {
  Offset end = {};
  uint64_t size = 0;
  Digest digest = {};
};

void Tell(const char* done, const PartitionName& partition, const SnapshotFacts& facts,
          const Session& session) {
  session.Tell(
      {{"topic", partition.topic},
       {"partition", partition.index},
       {"endOffset", absl::StrCat(facts.end.value())},
       {"sizeBytes", absl::StrCat(facts.size)},
       {"sha256", facts.digest.ToHex()}},
      absl::StrCat(done, " the snapshot of ", partition.ToString(), " before offset ",
                   facts.end.value(), ": ", facts.size, " bytes, sha256 ", facts.digest.ToHex()));
}

struct SnapshotUpload : Command {
  PartitionName partition;
  std::string path;
  Offset end;
  int64_t last_epoch = 0;
  // Empty: use the id and the epoch of a running producer.
  std::string producer_name;
  std::optional<int64_t> producer_id;
  int32_t producer_epoch = 0;
  std::optional<uint64_t> topic_id;

  void Declare(Options& options) override {
    options.Partition(&partition);
    options.NonEmpty("--from", &path, "The file with the state").Path().Required();
    options
        .Number("--before", &end, 1, kOffsetMax, "The state covers the records below this offset")
        .Required();
    options.Number("--last-epoch", &last_epoch, 0, kEpochLimit.value() - 1,
                   "The epoch of the record before that offset; fail if a recovery has lost it");
    options
        .Text("--producer", &producer_name,
              "Upload under this name, and fence its earlier producers")
        .Utf8();
    options
        .Number("--producer-id", &producer_id, 0, std::numeric_limits<int64_t>::max(),
                "Upload on behalf of this running producer")
        .Excludes("--producer")
        .Needs("--producer-epoch");
    options
        .Number("--producer-epoch", &producer_epoch, 0, std::numeric_limits<int32_t>::max(),
                "The epoch of that producer")
        .Needs("--producer-id");
    options.TopicId("--id", &topic_id);
  }

  std::string Check(const Globals&) override {
    if (producer_name.size() > 255) return "--producer: a name has 1 to 255 bytes";
    if (!producer_name.empty() || producer_id.has_value()) return "";
    return "an upload needs --producer, or --producer-id and --producer-epoch";
  }

  Need Needs() const override { return {v1::ACCESS_ROLE_FENCE, partition.topic}; }
  ExitCode Run(Session& session) override;
};

Result<ProducerIdentity> IdentityOf(const SnapshotUpload& command, const Session& session) {
  if (command.producer_id.has_value()) {
    return ProducerIdentity{*command.producer_id, command.producer_epoch, std::nullopt,
                            command.topic_id};
  }
  ProducerOptions options;
  options.name = command.producer_name;
  options.timeout = session.timeout;
  if (command.topic_id.has_value()) options.topic_ids[command.partition.topic] = *command.topic_id;
  return Producer(session.client, options).Init(command.partition);
}

// Fails with NOT_FOUND if the partition does not begin with uploaded bytes.
Result<SnapshotFacts> Download(const PartitionName& partition, const Session& session, File* file) {
  ReadSpec spec{partition};
  spec.linearizable = true;
  v1::TailResponse::Reset begin;
  SnapshotFacts facts;
  Sha256 hash;
  PacedReader reader(session);
  do {
    const Result<v1::ReadResponse> result = reader.Read(spec);
    if (!result.ok()) return result.error();
    const v1::ReadResponse& page = result.value();
    if (page.has_snapshot_begin()) {
      begin = page.snapshot_begin();
      facts = {Offset(begin.snapshot().end_offset())};
      hash = Sha256();
      if (auto error = file->Truncate(0)) return *error;
    }
    if (auto error = file->Append(page.snapshot_data())) return *error;
    hash.Add(page.snapshot_data());
    facts.size += page.snapshot_data().size();
    session.ShowProgress("download", facts.size, begin.size_bytes());
    // In a restored snapshot, the records that the uploaded bytes do not cover come after them.
    if (!page.batches().empty()) {
      facts.end = Offset(page.batches(0).base_offset());
      break;
    }
    ContinueAfter(page, &spec);
  } while (!spec.resume_token.empty());
  facts.digest = hash.Finish();
  const bool uploaded = begin.kind() == v1::SNAPSHOT_KIND_UPLOADED;
  if (!uploaded && facts.size == 0) {
    return ClientError(google::rpc::NOT_FOUND,
                       "no application has uploaded a snapshot to the partition");
  }
  if (uploaded && facts.digest.bytes() != begin.sha256()) {
    return ClientError(google::rpc::DATA_LOSS,
                       "the bytes that arrived do not have the SHA-256 of the snapshot");
  }
  return facts;
}

ExitCode SnapshotUpload::Run(Session& session) {
  const std::string name = partition.ToString();
  const std::string what = absl::StrCat("upload a snapshot of ", name);
  const std::string look = Suggest("quorum describe", {name});
  const Result<File> file = File::Open(path, File::Mode::kRead);
  if (!file.ok()) return session.GiveUp(what, file.error(), "name a readable file with --from");
  const Result<ProducerIdentity> producer = IdentityOf(*this, session);
  if (!producer.ok()) return session.Fail(CallKind::kIdempotent, what, producer.error(), look);
  UploadSpec spec{partition, end, file.value().AsSource(), producer.value()};
  spec.last_epoch = Epoch(last_epoch);
  spec.on_progress = [&](uint64_t done) { session.ShowProgress("upload", done, spec.source.size); };
  const Result<Digest> digest = UploadSnapshot(session.client, spec, session.Call());
  if (!digest.ok()) {
    const Error& error = digest.error();
    // A leader that was lost may have left the adoption to its successor.
    const bool open = error.attempts > 0 && (error.earlier_unproven ||
                                             RetryPolicy::MayRepeat(CallKind::kIdempotent, error));
    const ExitCode code = open ? ExitCode::kUnknown : ExitCodeOf(CallKind::kIdempotent, error);
    return session.Report(what, error, code, look);
  }
  Tell("uploaded", partition, {end, spec.source.size, digest.value()}, session);
  return ExitCode::kDone;
}

const VerbGroup kSnapshotGroup("snapshot", R"(Upload or download an application's snapshot.

Examples:
  quorumctl snapshot download jobs:0 --to=state.bin)",
                               "upload download");

const Verb<SnapshotUpload> kUpload("snapshot upload", R"(Replace a log prefix with a snapshot file.

Examples:
  quorumctl snapshot upload jobs:0 --from=state.bin --before=1000 --producer=scheduler

The topic needs cleanup.policy=snapshot. The offset must be committed, and lie on a batch boundary.
It is safe to retry the command.)");

struct SnapshotDownload : Command {
  PartitionName partition;
  std::string path;

  void Declare(Options& options) override {
    options.Partition(&partition);
    options.NonEmpty("--to", &path, "The file to write").Path().Required();
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, partition.topic}; }

  ExitCode Run(Session& session) override {
    WarnOfRemoteLook(path, "copy the file afterwards", session);
    const std::string name = partition.ToString();
    const std::string what = absl::StrCat("download the snapshot of ", name);
    const std::string partial = absl::StrCat(path, ".partial");
    Result<File> file = File::Open(partial, File::Mode::kWritePrivate);
    if (const auto error = file.ok() ? file.value().Lock() : file.error()) {
      return session.GiveUp(what, *error, "name a writable file with --to");
    }
    const Result<SnapshotFacts> facts = Download(partition, session, &file.value());
    if (const auto error = facts.ok() ? file.value().Publish(path) : facts.error()) {
      std::remove(partial.c_str());
      const ExitCode code = error->code == google::rpc::NOT_FOUND
                                ? ExitCode::kNotFound
                                : ExitCodeOf(CallKind::kRead, *error);
      return session.Report(what, *error, code, Suggest("quorum describe", {name}));
    }
    Tell("downloaded", partition, facts.value(), session);
    return ExitCode::kDone;
  }
};

const Verb<SnapshotDownload> kDownload("snapshot download", R"(Save the uploaded snapshot to a file.

Examples:
  quorumctl snapshot download jobs:0 --to=state.bin

The file appears only when it is complete. The exit code is 3 if nothing was uploaded.)");

}  // namespace
}  // namespace quorum::client::quorumctl
