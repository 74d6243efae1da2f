#include "service/server/node/peers_file.h"

#include <algorithm>
#include <cstddef>
#include <fstream>
#include <optional>
#include <sstream>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/cluster/key_message.h"
#include "base/cluster/known_address.h"
#include "base/crc32c.h"
#include "base/fatal_error.h"
#include "base/little_endian.h"
#include "quorum/storage/v1/storage.pb.h"
#include "service/transport/peers/discover_brokers.h"
#include "storage/directory/data_directory.h"

namespace quorum::server {
namespace {

using KnownPeers = ::quorum::storage::v1::KnownPeers;

constexpr char kName[] = "peers";
constexpr char kStrayName[] = "stray";
constexpr size_t kChecksumBytes = 4;

std::string ContentOf(const std::string& path) {
  std::ostringstream content;
  content << std::ifstream(path, std::ios::binary).rdbuf();
  return content.str();
}

bool Parse(absl::string_view bytes, KnownPeers* message) {
  if (bytes.size() < kChecksumBytes) return false;
  const absl::string_view payload = bytes.substr(0, bytes.size() - kChecksumBytes);
  return ReadLittleEndian(bytes.substr(payload.size())) == Crc32c(payload) &&
         message->ParseFromString(std::string(payload));
}

void Encode(const KnownAddress& known, KnownPeers::Address* message) {
  StoreKey(known.key, message->mutable_key());
  message->set_incarnation(known.incarnation.value());
  message->set_version(known.version);
  message->set_address(known.address);
}

}  // namespace

bool HasHeardFromPeers(const std::string& data_dir) {
  KnownPeers message;
  return Parse(ContentOf(absl::StrCat(data_dir, "/", kName)), &message) &&
         std::any_of(message.addresses().begin(), message.addresses().end(),
                     [](const KnownPeers::Address& known) { return known.incarnation() > 0; });
}

bool PeersFile::HasStrayFile() const {
  return storage::FileExists(absl::StrCat(data_dir_, "/", kStrayName));
}

void PeersFile::Load() {
  LoadPeers();
  if (HasStrayFile()) founding_.MarkStray();
}

void PeersFile::LoadPeers() {
  const std::string path = absl::StrCat(data_dir_, "/", kName);
  if (const auto error = storage::CheckReadable(path)) {
    LOG(WARNING) << error->message << " This node may need --bootstrap to find the others";
    return;
  }
  if (!storage::FileExists(path)) return;
  const std::string content = ContentOf(path);
  KnownPeers message;
  if (!Parse(content, &message) || message.directory_id() != directory_.ToBytes()) {
    LOG(WARNING) << path << " is corrupt or belongs to another data directory, and is ignored; "
                 << "this node may need --bootstrap to find the others";
    return;
  }
  stored_ = content;
  founding_.Learn(transport::DecodeFounders(message.founders()));
  for (const KnownPeers::Address& known : message.addresses()) {
    const std::optional<DirectoryId> directory = DirectoryId::FromBytes(known.key().directory_id());
    if (!directory.has_value()) continue;
    addresses_.Learn({ReplicaKey{NodeId(known.key().node_id()), *directory},
                      Incarnation(known.incarnation()), known.address(), known.version()});
  }
}

void PeersFile::Save() {
  if (founding_.stray() && !HasStrayFile()) {
    const std::string text = absl::StrCat(kStrayReason, "\n");
    if (const auto error = storage::ReplaceFile(data_dir_, kStrayName, text)) {
      LOG_FIRST_N(WARNING, 1) << "the next start will serve clients until the other cluster calls: "
                              << error->message;
    }
  }
  KnownPeers message;
  message.set_directory_id(directory_.ToBytes());
  transport::EncodeFounders(founding_.founders(), message.mutable_founders());
  std::vector<KnownAddress> others = addresses_.ListOthers();
  // The address book prefers the directory that it has learned last.
  std::reverse(others.begin(), others.end());
  for (const KnownAddress& known : others) Encode(known, message.add_addresses());
  std::string bytes = message.SerializeAsString();
  AddLittleEndian(Crc32c(bytes), kChecksumBytes, &bytes);
  if (bytes == stored_) {
    // A deleted file is written again by the next call.
    if (storage::FileIsAbsent(absl::StrCat(data_dir_, "/", kName))) stored_.clear();
    return;
  }
  const std::optional<FatalError> error = storage::ReplaceFile(data_dir_, kName, bytes);
  LOG_IF(WARNING, error.has_value() && !failing_)
      << "the addresses of the other nodes cannot be stored, so the next start may need "
      << "--bootstrap: " << error->message;
  failing_ = error.has_value();
  if (!failing_) stored_ = std::move(bytes);
}

}  // namespace quorum::server
