#include "client/quorumctl/backup/backup_stream.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/backup/tar_writer.h"
#include "base/system_clock.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_series.h"
#include "client/quorumctl/backup/backup_tar.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kStagingPrefix[] = ".quorumctl-staging-";
constexpr int kStagingOpenFlags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;

// For the signal handler. The descriptor holds a lock, which marks the directory as in use.
std::string staging_path;
volatile std::sig_atomic_t staging_descriptor = -1;

// Makes only system calls, because it runs in a signal handler.
void RemoveStaged(int descriptor, const char* path) {
  dirent64 entry = {};
  // A call may return several entries, so each one seeks behind the last entry that was used.
  while (lseek(descriptor, entry.d_off, SEEK_SET) >= 0 &&
         syscall(SYS_getdents64, descriptor, &entry, sizeof(entry)) > 0) {
    unlinkat(descriptor, entry.d_name, 0);
  }
  rmdir(path);
}

void RemoveStagedAndExit(int number) {
  if (staging_descriptor >= 0) RemoveStaged(staging_descriptor, staging_path.c_str());
  // The default action does not end the first process of a container.
  if (getpid() == 1) _exit(128 + number);
  std::signal(number, SIG_DFL);
  std::raise(number);
}

void RemoveAbandoned(const std::string& parent) {
  const Result<std::set<std::string>> names = ListFolder(parent);
  if (!names.ok()) return;
  for (const std::string& name : names.value()) {
    const std::string path = absl::StrCat(parent, "/", name);
    std::error_code failure;
    // Another command may be about to lock an empty one.
    if (!absl::StartsWith(name, kStagingPrefix) || std::filesystem::is_empty(path, failure))
      continue;
    const int descriptor = open(path.c_str(), kStagingOpenFlags);
    if (descriptor < 0) continue;
    struct stat facts = {};
    const bool own = fstat(descriptor, &facts) == 0 && facts.st_uid == geteuid();
    if (own && flock(descriptor, LOCK_EX | LOCK_NB) == 0) RemoveStaged(descriptor, path.c_str());
    close(descriptor);
  }
}

// The manifest comes last.
std::vector<std::string> PathsOfBackup(const std::string& folder, const BackupManifest& manifest) {
  std::vector<std::string> paths;
  for (const BackupTopic& topic : manifest.topics) {
    for (size_t index = 0; index < topic.partitions.size(); ++index) {
      for (const PartFile& file : FilesOf(folder, topic, index)) paths.push_back(file.path);
    }
  }
  if (manifest.access.has_value()) paths.push_back(absl::StrCat(folder, "/", kAccessFileName));
  paths.push_back(absl::StrCat(folder, "/", kManifestName));
  return paths;
}

absl::Status StagingStatus(const std::optional<Error>& error) {
  if (!error.has_value()) return absl::OkStatus();
  return absl::UnavailableError(error->message + "; choose another --temp-dir");
}

Result<BackupManifest> ReceiveBackup(const std::string& path, const std::string& folder,
                                     const Session& session) {
  std::optional<File> file;
  std::string label;
  uint64_t total = 0;
  TarSink sink;
  sink.begin = [&](const std::string& name, uint64_t size) {
    Result<File> opened = File::Open(folder + "/" + name, File::Mode::kWritePrivate);
    if (!opened.ok()) return StagingStatus(opened.error());
    file.emplace(std::move(opened.value()));
    label = "receive " + name;
    total = size;
    return absl::OkStatus();
  };
  sink.add = [&](absl::string_view bytes) {
    session.ShowProgress(label, file->size(), total);
    return StagingStatus(file->Append(bytes));
  };
  const absl::Status status =
      session.UseInput(path, [&](text::ByteSource& source) { return ReadTar(source, sink); });
  std::error_code failure;
  if (status.ok() && !std::filesystem::exists(absl::StrCat(folder, "/", kManifestName), failure)) {
    return ClientError(google::rpc::FAILED_PRECONDITION,
                       "the archive holds no backup: it has no manifest");
  }
  if (status.ok()) return ReadManifest(folder);
  return ClientError(
      absl::IsDataLoss(status) ? google::rpc::DATA_LOSS : google::rpc::FAILED_PRECONDITION,
      std::string(status.message()));
}

}  // namespace

Staging::~Staging() {
  const int descriptor = staging_descriptor;
  if (descriptor < 0) return;
  RemoveStaged(descriptor, staging_path.c_str());
  staging_descriptor = -1;
  close(descriptor);
}

void Staging::Declare(Options& options) {
  const char* variable = std::getenv("TMPDIR");
  parent_ = variable != nullptr && *variable != '\0' ? variable : "/tmp";
  options.NonEmpty("--temp-dir", &parent_, "Stage a tar stream here; default: $TMPDIR or /tmp")
      .Path();
}

Result<std::string> Staging::Create() {
  RemoveAbandoned(parent_);
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) {
    if (std::signal(number, RemoveStagedAndExit) == SIG_IGN) std::signal(number, SIG_IGN);
  }
  staging_path = absl::StrCat(parent_, "/", kStagingPrefix, "XXXXXX");
  if (const char* made = mkdtemp(staging_path.data()))
    staging_descriptor = open(made, kStagingOpenFlags);
  if (staging_descriptor < 0) return Cannot("write to", parent_);
  flock(staging_descriptor, LOCK_EX);
  return staging_path;
}

std::optional<Error> SendBackup(const std::string& folder, const BackupManifest& manifest,
                                std::ostream& out, const Session& session) {
  TarWriter tar(out, SystemClock().WallTimeMs());
  for (const std::string& path : PathsOfBackup(folder, manifest)) {
    const Result<File> file = File::Open(path, File::Mode::kRead);
    if (!file.ok()) return file.error();
    const std::string name = path.substr(folder.size() + 1);
    tar.Begin(name, file.value().size());
    uint64_t done = 0;
    auto error = file.value().Scan([&](absl::string_view piece) {
      tar.Add(piece);
      done += piece.size();
      session.ShowProgress("send " + name, done, file.value().size());
    });
    if (error.has_value()) return error;
    if (!out.good()) break;
  }
  if (tar.Finish()) return std::nullopt;
  return ClientError(google::rpc::DATA_LOSS, "cannot write the whole stream to standard output");
}

void BackupSource::Declare(const std::string& name, Options& options) {
  options.NonEmpty(name, &path, "The backup's directory or tar file; - is standard input")
      .PathOrDash()
      .Required();
  staging.Declare(options);
}

ExitCode BackupSource::Open(const std::string& verb, const std::vector<std::string>& topics,
                            const Session& session) {
  if (path == "-" && session.streams.in_is_terminal) {
    return session.Abort(ExitCode::kUsage, verb, "standard input is a terminal",
                         "pipe a backup into it");
  }
  std::error_code failure;
  const std::filesystem::file_status kind = std::filesystem::status(path, failure);
  const bool stream = path == "-" || is_regular_file(kind) || is_fifo(kind);
  if (stream) {
    const Result<std::string> staged = staging.Create();
    if (!staged.ok()) return session.GiveUp(verb, staged.error(), "choose another --temp-dir");
    folder = staged.value();
  } else {
    // With --keep=1, a newer backup may replace the chosen one before it is pinned.
    do {
      folder = ChooseBackup(path, session);
      pin = PinBackup(folder);
    } while (folder != path && !std::filesystem::exists(folder, failure) && !failure);
  }
  Result<BackupManifest> read =
      stream ? ReceiveBackup(path, folder, session) : ReadManifest(folder);
  if (!read.ok()) {
    return session.GiveUp(verb, read.error(),
                          stream ? "give the whole output of backup --to=-, or a backup's directory"
                                 : kBadBackupAdvice);
  }
  manifest = std::move(read.value());
  WarnOfGaps(manifest, session);
  if (manifest.lacks_topics && !stream && folder != path)
    NameMissingTopics(path, manifest, session);
  std::set<std::string> missing(topics.begin(), topics.end());
  for (BackupTopic& topic : std::exchange(manifest.topics, {})) {
    if (topics.empty() || missing.erase(topic.name) > 0)
      manifest.topics.push_back(std::move(topic));
  }
  if (missing.empty()) return ExitCode::kDone;
  return session.Abort(ExitCode::kNotFound, verb, "the backup has no topic " + *missing.begin(),
                       manifest.lacks_topics ? "name the directory of an older backup"
                                             : "see its topics: " + Suggest("verify", {path}));
}

ExitCode BackupSource::Conclude(const std::string& verb, const std::vector<std::string>& topics,
                                const Session& session) const {
  if (!manifest.lacks_topics || !topics.empty()) return ExitCode::kDone;
  return session.Abort(ExitCode::kFailed, verb + ": done only in part", "the backup lacks topics",
                       "keep the older backups, and take the missing topics from them; to accept "
                       "this backup, name the topics that you need");
}

}  // namespace quorum::client::quorumctl
