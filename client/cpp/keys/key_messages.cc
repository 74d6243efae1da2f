#include "client/cpp/keys/key_messages.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "client/cpp/keys/key_calls.h"

namespace quorum::client {

v1::TxnRequest EncodeTxn(KeyTxn txn) {
  v1::TxnRequest request;
  for (const auto& [key, condition] : txn.conditions) {
    v1::TxnRequest::Condition& message = *request.add_conditions();
    message.set_binary_key(key);
    switch (condition.kind) {
      case KeyCondition::Kind::kVersion:
        message.set_if_version(condition.operand);
        break;
      case KeyCondition::Kind::kValue:
        message.set_if_binary_value(condition.operand);
        break;
      case KeyCondition::Kind::kAbsent:
        message.set_if_absent(true);
        break;
    }
  }
  for (KeyTxn::Put& put : txn.puts) {
    v1::TxnRequest::Put& message = *request.add_puts();
    message.set_binary_key(std::move(put.key));
    message.set_binary_value(std::move(put.value));
    if (put.ttl.has_value()) SetTtl(*put.ttl, &message);
  }
  for (const std::string& key : txn.deletes) request.add_deletes()->set_binary_key(key);
  return request;
}

KeyEntry DecodeKeyEntry(const v1::KeyEntry& message) {
  std::optional<Duration> ttl;
  if (message.has_ttl()) {
    // A broken server must cause no overflow.
    ttl = std::chrono::seconds(std::clamp<int64_t>(message.ttl().seconds(), 0, INT32_MAX)) +
          Duration(message.ttl().nanos());
  }
  return {KeyOf(message),
          ValueOf(message),
          message.version(),
          message.partition(),
          Epoch(message.leader_epoch()),
          Offset(message.offset()),
          ttl};
}

Result<std::vector<KeyEntry>> DecodeTxnResult(const Result<v1::TxnResponse>& result, KeyTxn sent) {
  if (!result.ok()) return result.error();
  std::vector<KeyEntry> entries;
  for (const v1::KeyEntry& one : result.value().entries()) entries.push_back(DecodeKeyEntry(one));
  for (size_t i = 0; i < sent.puts.size(); ++i) entries.at(i).value = std::move(sent.puts[i].value);
  return entries;
}

}  // namespace quorum::client
