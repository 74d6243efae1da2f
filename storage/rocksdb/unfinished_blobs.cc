#include "storage/rocksdb/unfinished_blobs.h"

#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/check.h"

namespace quorum::storage {
namespace {

void DeleteBlobFile(rocksdb::Env* env, const std::string& path) {
  const rocksdb::Status status = env->DeleteFile(path);
  // RocksDB itself deletes a file that has a footer.
  LOG_IF(WARNING, !status.ok() && !status.IsPathNotFound())
      << "Cannot delete an unfinished blob file, which may hold deleted values. The next start "
      << "tries again: " << status.ToString();
}

// A thread writes one blob file at a time. The path is taken at its start, because RocksDB 11.8
// reports the end of a compaction's blob file under the name of an SST file.
thread_local std::string begun_path;

class AbandonedBlobDeleter : public rocksdb::EventListener {
 public:
  explicit AbandonedBlobDeleter(rocksdb::Env* env) : env_(env) {}

  void OnBlobFileCreationStarted(const rocksdb::BlobFileCreationBriefInfo& file) override {
    begun_path = file.file_path;
  }

  // An error here fails the whole job, so the manifest never lists the file.
  void OnBlobFileCreated(const rocksdb::BlobFileCreationInfo& file) override {
    const std::string path = std::exchange(begun_path, {});
    if (!file.status.ok()) DeleteBlobFile(env_, path);
  }

 private:
  rocksdb::Env* const env_;
};

}  // namespace

std::shared_ptr<rocksdb::EventListener> NewAbandonedBlobDeleter(rocksdb::Env* env) {
  return std::make_shared<AbandonedBlobDeleter>(env);
}

std::set<std::string> BlobFilesIn(rocksdb::Env* env, const std::string& path) {
  std::vector<std::string> names;
  // If the folder cannot be read, opening the database reports that.
  env->GetChildren(path, &names).PermitUncheckedError();
  std::set<std::string> blobs;
  for (std::string& name : names) {
    if (absl::EndsWith(name, ".blob")) blobs.insert(std::move(name));
  }
  return blobs;
}

void DeleteUnlistedBlobFiles(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family,
                             std::set<std::string> names) {
  rocksdb::ColumnFamilyMetaData metadata;
  db->GetColumnFamilyMetaData(family, &metadata);
  for (const rocksdb::BlobMetaData& file : metadata.blob_files) {
    names.erase(std::string(absl::StripPrefix(file.blob_file_name, "/")));
  }
  for (const std::string& name : names) {
    DeleteBlobFile(db->GetEnv(), absl::StrCat(db->GetName(), "/", name));
  }
}

}  // namespace quorum::storage
