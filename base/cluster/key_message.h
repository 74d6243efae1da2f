// Converts replica keys to and from generated messages that have the fields `node_id` and
// `directory_id`. The functions are templates, so this layer does not depend on protobuf.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <vector>

#include "base/ids.h"

namespace quorum {

template <typename Message>
void StoreKey(const ReplicaKey& key, Message* message) {
  message->set_node_id(key.id.value());
  message->set_directory_id(key.directory.ToBytes());
}

// Empty if the node id or the directory id is invalid.
template <typename Message>
std::optional<ReplicaKey> LoadKey(const Message& message) {
  const std::optional<DirectoryId> directory = DirectoryId::FromBytes(message.directory_id());
  if (message.node_id() < 1 || !directory.has_value()) return std::nullopt;
  return ReplicaKey{NodeId(message.node_id()), *directory};
}

// Appends the keys of a repeated field. Returns false if one of them is invalid.
template <typename Messages>
[[nodiscard]] bool LoadKeys(const Messages& messages, std::vector<ReplicaKey>* keys) {
  for (const auto& message : messages) {
    const std::optional<ReplicaKey> key = LoadKey(message);
    if (!key.has_value()) return false;
    keys->push_back(*key);
  }
  return true;
}

}  // namespace quorum
