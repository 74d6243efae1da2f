// Converts between the types of kv.h and the messages of key.proto.
//
// Thread: pure functions.

#pragma once

#include <vector>

#include "client/error.h"
#include "client/kv.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client {

v1::TxnRequest EncodeTxn(KeyTxn txn);
KeyEntry DecodeKeyEntry(const v1::KeyEntry& message);
// The response has no values, so the entries get those that were `sent`.
Result<std::vector<KeyEntry>> DecodeTxnResult(const Result<v1::TxnResponse>& result, KeyTxn sent);

}  // namespace quorum::client
