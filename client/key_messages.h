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
Result<std::vector<KeyEntry>> DecodeTxnResult(const Result<v1::TxnResponse>& result);

}  // namespace quorum::client
