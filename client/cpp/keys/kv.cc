// The unary calls of KV. kv_watch.cc and kv_lock.cc have the rest.

#include "client/kv.h"

#include <algorithm>
#include <chrono>

#include "client/cpp/keys/key_calls.h"
#include "client/cpp/keys/key_messages.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

// Enough for an election.
constexpr Duration kRenewalTimeMin = std::chrono::seconds(5);

Result<KeyEntry> OnlyKeyEntry(const Result<std::vector<KeyEntry>>& result) {
  if (!result.ok()) return result.error();
  return result.value().front();
}

v1::GetKeyRequest EncodeGet(const std::string& key, GetOptions options) {
  v1::GetKeyRequest request;
  request.set_binary_key(key);
  request.set_stale_ok(options.stale_ok);
  return request;
}

std::optional<KeyEntry> DecodeGetResult(const v1::GetKeyResponse& response) {
  if (!response.has_entry()) return std::nullopt;
  return DecodeKeyEntry(response.entry());
}

bool OnlyRenewsLeases(const KeyTxn& txn) {
  return txn.conditions.empty() && txn.deletes.empty() &&
         std::all_of(txn.puts.begin(), txn.puts.end(),
                     [](const KeyTxn::Put& put) { return put.ttl.has_value(); });
}

}  // namespace

KeyCondition IfVersion(std::string version) {
  if (version.empty()) return IfAbsent();
  return {KeyCondition::Kind::kVersion, std::move(version)};
}

KeyCondition IfValue(std::string value) { return {KeyCondition::Kind::kValue, std::move(value)}; }

KeyCondition IfAbsent() { return {KeyCondition::Kind::kAbsent, ""}; }

bool IsRefused(const Error& error) {
  return ProvesRefusal(error) && !error.earlier_unproven && !IsLockLost(error);
}

bool IsConflict(const Error& error) {
  return error.reason == v1::ERROR_REASON_CONDITION_FAILED && IsRefused(error);
}

KV::KV(const QuorumClient& client, std::string topic, KVOptions options)
    : calls_(std::make_shared<KeyCalls>(client.core(), std::move(topic), options.partition)),
      options_(std::move(options)) {}

Result<std::optional<KeyEntry>> KV::Get(const std::string& key, GetOptions options) const {
  const Result<v1::GetKeyResponse> result = calls_->Get(EncodeGet(key, options), options_.call);
  if (!result.ok()) return result.error();
  return DecodeGetResult(result.value());
}

Result<std::vector<std::optional<KeyEntry>>> KV::GetMany(const std::vector<std::string>& keys,
                                                         GetOptions options) const {
  std::vector<v1::GetKeyRequest> requests;
  for (const std::string& key : keys) requests.push_back(EncodeGet(key, options));
  const auto result = calls_->GetMany(std::move(requests), options_.call);
  if (!result.ok()) return result.error();
  std::vector<std::optional<KeyEntry>> entries;
  for (const v1::GetKeyResponse& one : result.value()) entries.push_back(DecodeGetResult(one));
  return entries;
}

Result<std::vector<KeyEntry>> KV::List(const std::string& prefix, ListOptions options) const {
  v1::ListRequest request;
  request.set_binary_prefix(prefix);
  request.set_keys_only(options.keys_only);
  request.set_stale_ok(options.stale_ok);
  std::vector<KeyEntry> entries;
  const auto error = calls_->List(request, options_.call, [&entries](const v1::ListResponse& page) {
    for (const v1::KeyEntry& entry : page.entries()) entries.push_back(DecodeKeyEntry(entry));
    return true;
  });
  if (error.has_value()) return *error;
  return entries;
}

Result<KeyEntry> KV::Put(const std::string& key, std::string value,
                         const PutOptions& options) const {
  KeyTxn txn;
  if (options.condition.has_value()) txn.conditions.emplace_back(key, *options.condition);
  txn.puts.push_back({key, std::move(value), options.ttl});
  return OnlyKeyEntry(Txn(std::move(txn)));
}

Result<KeyEntry> KV::Delete(const std::string& key,
                            const std::optional<KeyCondition>& condition) const {
  KeyTxn txn;
  if (condition.has_value()) txn.conditions.emplace_back(key, *condition);
  txn.deletes.push_back(key);
  return OnlyKeyEntry(Txn(std::move(txn)));
}

Result<std::vector<KeyEntry>> KV::Txn(KeyTxn txn) const {
  const auto stamper = options_.short_lived ? KeyCalls::Stamper::kNode : KeyCalls::Stamper::kClient;
  CallOptions call = options_.call;
  Duration step_max = KeyCalls::kNoStepMax;
  // Such a write must not wait at a frozen node until the lease is over.
  if (OnlyRenewsLeases(txn)) {
    for (const KeyTxn::Put& put : txn.puts) {
      call.timeout = std::min(call.timeout, std::max(*put.ttl / 3, kRenewalTimeMin));
      step_max = std::min(step_max, KeyCalls::StepMaxOfLease(*put.ttl));
    }
  }
  const Result<v1::TxnResponse> result =
      calls_->Write(EncodeTxn(txn), stamper, call, step_max, /*gathers=*/true);
  return DecodeTxnResult(result, std::move(txn));
}

}  // namespace quorum::client
