// The folder of a backup. The file `manifest` (manifest.h) describes all others. It is replaced in
// one step, and names only bytes that are synced.
//
// The files of a partition, one after the other, are a RecordImage (record.proto), which a restore
// uploads unchanged:
//
//   TOPIC_ID-INDEX.part1, .part2, ...  from an earlier backup, which may share them; never written
//                                      in place
//   TOPIC_ID-INDEX.records             read from the cluster by this backup
//
// The folder may also hold access.json (backup_access.h).
//
// Thread: the main thread.

#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/backup/manifest.h"
#include "base/digest.h"
#include "base/log/record_image.h"
#include "client/error.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/session.h"
#include "client/upload.h"

namespace quorum::client::quorumctl {

inline constexpr char kBadBackupAdvice[] =
    "check the name of the directory, finish the backup if it was interrupted, or use another copy";
inline constexpr char kRerunAdvice[] = "remove the cause, and run the command again";

// The names in a folder, except lost+found, so that a new volume counts as empty.
Result<std::set<std::string>> ListFolder(const std::string& folder);
// Like ListFolder, but fails if the folder holds anything that a backup does not write.
Result<std::set<std::string>> ListBackupFiles(const std::string& folder);
// Removes the files of ListBackupFiles, the manifest last.
[[nodiscard]] std::optional<Error> RemoveBackupFiles(const std::string& folder);

// Accepts any file. The error says whether it is missing, damaged, or of a newer version.
Result<BackupManifest> ReadManifest(const std::string& folder);
// Syncs the folder first, so that the manifest lists only files whose names are durable.
[[nodiscard]] std::optional<Error> WriteManifest(const std::string& folder,
                                                 const BackupManifest& manifest);

std::string RecordsPath(const std::string& folder, const BackupTopic& topic, size_t index);
// `part` is an index of BackupPartition::earlier.
std::string EarlierPath(const std::string& folder, const BackupTopic& topic, size_t index,
                        size_t part);

struct PartFile {
  std::string path;
  BackupPart part;
};

// The complete files of a partition, the oldest first.
std::vector<PartFile> FilesOf(const std::string& folder, const BackupTopic& topic, size_t index);

// Gets each entry, with the index of its file.
using EntryVisitor = std::function<void(size_t file, const ImageEntry& entry)>;

// Reads the files, and checks their sizes, digests and records. Returns the digest of all their
// bytes. After an error, the entries that `visit` has got may be damaged.
Result<Digest> ScanFiles(const std::vector<PartFile>& files, Offset end, const Session& session,
                         const EntryVisitor& visit = nullptr);

// ScanFiles for a whole partition. Fails if the partition is not complete.
Result<Digest> CheckRecords(const std::string& folder, const BackupTopic& topic, size_t index,
                            const Session& session, const EntryVisitor& visit = nullptr);

// CheckRecords for each partition. Explains each one that is corrupt, and returns nothing if there
// is one.
std::optional<std::vector<Digest>> CheckTopic(const std::string& folder, const BackupTopic& topic,
                                              const Session& session);

// Writes a new file of records. Finish returns the first error.
class PartWriter {
 public:
  explicit PartWriter(const std::string& path);

  void AddApplication(absl::string_view bytes);
  void Add(const RecordView& record);
  // Syncs the file.
  Result<BackupPart> Finish();

 private:
  void Write(const std::string& bytes);

  Result<File> file_;
  std::optional<Error> error_;
  RecordImageBuilder builder_;
  Sha256 hash_;
  uint64_t records_ = 0;
};

// The bytes of the files, one after the other.
UploadSource JoinFiles(std::vector<PartFile> files);

// Warns if the backup may lack topics or records.
void WarnOfGaps(const BackupManifest& manifest, const Session& session);

// Warns of a target such as remote:bucket or host:backups, which other tools take for a remote one.
void WarnOfRemoteLook(const std::string& path, const char* instead, const Session& session);

// Prints what was done with the topic, such as "verified", and its size.
void TellTopic(const std::string& outcome, const BackupTopic& topic, const BackupManifest& manifest,
               const Session& session);

}  // namespace quorum::client::quorumctl
