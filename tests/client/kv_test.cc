// KV against scripted nodes.

#include "client/kv.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/waiter.h"
#include "client/key_stub.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"

namespace quorum::client {
namespace {

class KVTest : public testing::Test {
 protected:
  KVTest() {
    SetTopicId(7);
    written_.set_topic_id(7);
    written_.add_entries()->set_offset(40);
    SetAnswer(node_.txn, written_);
    node_.commit.Always(Commits(/*duplicate=*/false));
    node_.key_lock.Always(GrantLock);
  }

  static ClientOptions OptionsOfNode(const FakeNode& node) {
    ClientOptions options;
    options.bootstrap = {node.address()};
    return options;
  }

  void SetTopicId(uint64_t id) {
    v1::DescribeTopicResponse described;
    described.mutable_topic()->set_topic_id(id);
    SetAnswer(node_.describe_topic, described);
  }

  static Script<v1::CommitRequest, v1::CommitResponse*>::Handler Commits(bool duplicate) {
    return [duplicate](auto*, const auto&, v1::CommitResponse* response) {
      response->mutable_txn()->add_entries();
      response->set_duplicate(duplicate);
      return grpc::Status::OK;
    };
  }

  // "ID.COUNTER" of each Commit, with "r" for a retry.
  std::string Stamps() {
    std::string text;
    for (const v1::CommitRequest& request : node_.commit.requests()) {
      text += std::to_string(request.producer().producer_id()) + "." +
              std::to_string(request.producer().producer_epoch()) + (request.retry() ? "r " : " ");
    }
    return text;
  }

  // Serves one stream with a message for each word: reset, synced, KEY=VALUE, or a deleted KEY.
  void ServeWatch(const std::vector<std::string>& words, bool breaks = false) {
    node_.watch.Then([words, breaks](grpc::ServerContext* context, const auto&, auto* writer) {
      for (const std::string& word : words) {
        v1::WatchResponse message;
        message.set_resume_token(word);
        message.set_reset(word == "reset");
        message.set_synced(word == "synced");
        if (!message.reset() && !message.synced()) {
          v1::KeyEntry& entry = *message.add_entries();
          entry.set_key(word.substr(0, 1));
          if (word.size() == 1) {
            entry.set_deleted(true);
          } else {
            entry.set_value(word.substr(2));
          }
        }
        writer->Write(message);
      }
      return breaks ? grpc::Status(grpc::StatusCode::UNAVAILABLE, "") : HangUntilCancelled(context);
    });
  }

  // The rows of the next step, and its changed keys.
  static std::string NextStep(KeyWatch& watch) {
    if (!watch.Next()) return watch.error()->ReasonName();
    std::string text;
    for (const auto& [key, entry] : watch.rows()) text += key + "=" + entry.value + " ";
    for (const std::string& key : watch.changed()) text += key;
    return text;
  }

  static grpc::Status LetWait(grpc::ServerContext*, const v1::LockRequest&,
                              v1::LockResponse* response) {
    response->set_ticket("waiting");
    return grpc::Status::OK;
  }

  static grpc::Status LoseLock(grpc::ServerContext*, const v1::LockRequest&,
                               v1::LockResponse* response) {
    response->set_lost(true);
    return grpc::Status::OK;
  }

  static void MustNotRun(const KeyLock&) { ADD_FAILURE() << "the function ran without the lock"; }

  const FakeError conflict_ = AsRefused({google::rpc::ABORTED, "CONDITION_FAILED"});
  const FakeError replaced_ = AsRefused({google::rpc::FAILED_PRECONDITION, "TOPIC_REPLACED"});
  v1::TxnResponse written_;
  FakeNode node_;
  const QuorumClient client_{OptionsOfNode(node_)};
  const KV kv_{client_, "live"};
};

TEST_F(KVTest, Get_TellsAbsentFromEmptyAndReadsBothFields) {
  v1::GetKeyResponse response;
  node_.get_key.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  SetAnswer(node_.get_key, response);
  EXPECT_FALSE(kv_.Get("k").value().has_value());
  for (const std::string& value : std::vector<std::string>{"", "text", "\xff"}) {
    v1::KeyEntry& entry = *response.mutable_entry();
    if (value == "\xff") {
      entry.set_binary_value(value);
    } else {
      entry.set_value(value);
    }
    SetAnswer(node_.get_key, response);
    EXPECT_EQ(kv_.Get("k").value().value().value, value);
  }
}

TEST_F(KVTest, List_FollowsAnEmptyPage) {
  node_.list.Always([](auto*, const v1::ListRequest& request, v1::ListResponse* page) {
    if (request.page_token() != "x") page->add_entries();
    if (request.page_token() != "xx") page->set_next_page_token(request.page_token() + "x");
    return grpc::Status::OK;
  });
  EXPECT_EQ(kv_.List("").value().size(), 2u);
}

TEST_F(KVTest, Write_KeepsItsStampAndIsARetryOnlyAfterAnUnknownAttempt) {
  node_.commit.Then(FailWith(AsRefused({google::rpc::UNAVAILABLE, "SHUTTING_DOWN"})));
  node_.commit.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  node_.commit.Then(Commits(/*duplicate=*/true));
  EXPECT_TRUE(kv_.Put("k", "v").ok());
  EXPECT_TRUE(KV(client_, "live").Delete("k").ok());
  EXPECT_EQ(Stamps(), "100.0 100.0 100.0r 100.1 ");
}

TEST_F(KVTest, IdThatOthersHaveUsed_IsDropped) {
  node_.commit.Then(Commits(/*duplicate=*/true));
  // A proxy may have repeated the call, so the write is not sent again.
  const Error error = kv_.Put("k", "v").error();
  EXPECT_EQ(error.reason, v1::ERROR_REASON_COMMIT_UNKNOWN);
  EXPECT_NE(error.message.find("proxy"), std::string::npos);
  EXPECT_EQ(Stamps(), "100.0 ");
  node_.commit.Then(FailWith(AsRefused({google::rpc::FAILED_PRECONDITION, "PRODUCER_FENCED"})));
  EXPECT_TRUE(kv_.Put("k", "v").ok());
  EXPECT_EQ(Stamps(), "100.0 101.0 102.0 ");
}

TEST_F(KVTest, AfterAnUnknownAttempt_OnlyAConflictIsARefusal) {
  const std::vector<FakeError> answers = {
      conflict_,
      replaced_,
      AsRefused({google::rpc::FAILED_PRECONDITION, "PRODUCER_FENCED"}),
      AsRefused({google::rpc::UNIMPLEMENTED, "NOT_IMPLEMENTED"}),
      {google::rpc::UNAVAILABLE, "COMMIT_UNKNOWN", "", {{"final", "true"}}}};
  for (const FakeError& answer : answers) {
    node_.commit.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
    node_.commit.Then(FailWith(answer));
    const Result<KeyEntry> result = kv_.Put("k", "v", {IfVersion("1")});
    ASSERT_FALSE(result.ok()) << answer.reason;
    EXPECT_EQ(IsRefused(result.error()), answer.reason == "CONDITION_FAILED") << answer.reason;
  }
}

TEST_F(KVTest, ProxyWithoutCommit_GetsAPlainTxn) {
  node_.commit.Always(FailWith(grpc::StatusCode::UNIMPLEMENTED));
  EXPECT_TRUE(kv_.Put("k", "v").ok());
  EXPECT_EQ(node_.txn.requests().size(), 1u);
}

TEST_F(KVTest, EmptyVersion_MeansAbsentButAnEmptyValueDoesNot) {
  ASSERT_TRUE(kv_.Put("k", "v", {IfVersion("")}).ok());
  ASSERT_TRUE(kv_.Delete("k", IfVersion("")).ok());
  ASSERT_TRUE(kv_.Put("k", "v", {IfValue("")}).ok());
  const std::vector<v1::CommitRequest> sent = node_.commit.requests();
  EXPECT_TRUE(sent.at(0).txn().conditions(0).if_absent());
  EXPECT_TRUE(sent.at(1).txn().conditions(0).if_absent());
  EXPECT_TRUE(sent.at(2).txn().conditions(0).has_if_binary_value());
}

TEST_F(KVTest, ReplacedTopic_IsLookedUpAgain) {
  ASSERT_TRUE(kv_.Put("k", "v").ok());
  SetTopicId(8);
  node_.commit.Then(FailWith(replaced_));
  ASSERT_TRUE(kv_.Put("k", "v").ok());
  EXPECT_EQ(node_.commit.requests().back().txn().topic_id(), 8u);
}

TEST_F(KVTest, PutWithOnlyATtl_IsRepeatedWithItsStamp) {
  node_.commit.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  EXPECT_TRUE(kv_.Put("k", "v", {std::nullopt, std::chrono::hours(1)}).ok());
  EXPECT_EQ(Stamps(), "100.0 100.0r ");
}

TEST_F(KVTest, AfterAVainWaitForAnId_LeasesTakeOnlyAFreeOne) {
  node_.init_producer.Always(
      [](grpc::ServerContext* call, auto...) { return HangUntilCancelled(call); });
  ASSERT_TRUE(kv_.Put("k", "v", {std::nullopt, std::chrono::seconds(3)}).ok());
  v1::InitProducerResponse granted;
  granted.set_producer_id(5);
  SetAnswer(node_.init_producer, granted);
  ASSERT_TRUE(kv_.Put("k", "v", {std::nullopt, std::chrono::hours(1)}).ok());
  ASSERT_FALSE(kv_.Lock("k", {std::chrono::hours(1)}, [](const KeyLock&) {}).has_value());
  EXPECT_EQ(Stamps(), "");
  ASSERT_TRUE(kv_.Put("k", "v").ok());
  ASSERT_TRUE(kv_.Put("k", "v", {std::nullopt, std::chrono::hours(1)}).ok());
  EXPECT_EQ(Stamps(), "5.0 5.1 ");
  EXPECT_FALSE(client_.core()->commit_slots.HasShortage(client_.core()->clock.Now() +
                                                        std::chrono::seconds(30)));
}

TEST_F(KVTest, NodeWithoutIds_IsAskedOnceAndForOneSecond) {
  node_.init_producer.Always(FailWith({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE"}));
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(kv_.Put("k", "v").ok());
  ASSERT_EQ(node_.init_producer.requests().size(), 1u);
  EXPECT_EQ(node_.init_producer.requests()[0].timeout().seconds(), 1);
  EXPECT_EQ(Stamps(), "");
}

TEST_F(KVTest, NoAnswerAboutAnId_LetsNoWriteGoWithoutOne) {
  node_.init_producer.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  ASSERT_TRUE(kv_.Put("k", "v").ok());
  EXPECT_EQ(Stamps(), "100.0 ");
}

TEST_F(KVTest, ShortLivedWrite_TakesNoIdAndIsNotRepeatedWithoutARefusal) {
  node_.txn.Then(FailWith({google::rpc::UNAVAILABLE, "SHUTTING_DOWN"}));
  KVOptions options;
  options.short_lived = true;
  const Result<KeyEntry> result = KV(client_, "live", options).Put("k", "v");
  ASSERT_FALSE(result.ok());
  EXPECT_FALSE(IsRefused(result.error()));
  EXPECT_TRUE(node_.init_producer.requests().empty());
}

TEST_F(KVTest, NodeThatIsCutFromTheLeader_GetsNoPlainTxn) {
  FakeNode other;
  SetAnswer(node_.probe, ClusterOf({node_.address(), other.address()}));
  node_.list_offsets.Always(FailWith({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE"}));
  SetAnswer(other.txn, written_);
  KVOptions options;
  options.short_lived = true;
  EXPECT_TRUE(KV(client_, "live", options).Put("k", "v").ok());
  EXPECT_EQ(other.txn.requests().size(), 1u);
}

TEST_F(KVTest, NewStub_AvoidsAFrozenNode) {
  FakeNode other;
  SetAnswer(node_.probe, ClusterOf({node_.address(), other.address()}));
  SetAnswer(other.get_key, v1::GetKeyResponse());
  ASSERT_TRUE(NewKeyStub(client_).ok());
  node_.probe.Always([](grpc::ServerContext* call, auto...) { return HangUntilCancelled(call); });
  grpc::ClientContext context;
  v1::GetKeyResponse response;
  EXPECT_TRUE(NewKeyStub(client_).value()->Get(&context, v1::GetKeyRequest(), &response).ok());
}

TEST_F(KVTest, Stub_RetriesOnlyReadsAndFailsOverWithinItsCluster) {
  FakeNode stranger;
  v1::DescribeClusterResponse foreign = ClusterOf();
  foreign.set_cluster_id("another");
  SetAnswer(stranger.probe, foreign);
  FakeNode other;
  ClientOptions options;
  options.bootstrap = {node_.address(), stranger.address(), other.address()};
  options.spread = false;
  options.connect_timeout = std::chrono::seconds(30);
  const QuorumClient client(options);
  const auto stub = NewKeyStub(client);
  ASSERT_TRUE(stub.ok());

  for (FakeNode* node : {&node_, &other}) node->txn.Always(FailWith(grpc::StatusCode::UNAVAILABLE));
  grpc::ClientContext writing;
  v1::TxnResponse written;
  EXPECT_FALSE(stub.value()->Txn(&writing, v1::TxnRequest(), &written).ok());
  EXPECT_EQ(node_.txn.requests().size() + other.txn.requests().size(), 1u);

  other.get_key.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  SetAnswer(other.get_key, v1::GetKeyResponse());
  node_.Kill();
  grpc::ClientContext reading;
  v1::GetKeyResponse read;
  EXPECT_TRUE(stub.value()->Get(&reading, v1::GetKeyRequest(), &read).ok());
  EXPECT_TRUE(stranger.get_key.requests().empty());
}

TEST_F(KVTest, Watch_ShowsOnlySyncedStatesAndTheDeletionsThatAResetHides) {
  ServeWatch({"reset", "a=old", "a=1", "b=2", "x", "synced", "c=3"}, /*breaks=*/true);
  ServeWatch({"c=old", "c=4", "synced", "reset", "a=1", "c=5", "synced", "a"});
  KeyWatch watch = kv_.Watch("");
  for (const char* step : {"a=1 b=2 ab", "a=1 b=2 c=3 c", "a=1 b=2 c=4 c", "a=1 c=5 bc", "c=5 a"}) {
    ASSERT_EQ(NextStep(watch), step);
  }
  EXPECT_EQ(node_.watch.requests().back().resume_token(), "c=3");
}

TEST_F(KVTest, Watch_HasAnEmptyFirstStateAndEndsAtItsMemoryLimit) {
  ServeWatch({"reset", "synced", "a=1", "a=2", "b=3"});
  KeyWatch watch = kv_.Watch("", {/*one_key=*/false, /*bytes_max=*/400});
  for (const char* step : {"", "a=1 a", "a=2 a", "RESOURCE_EXHAUSTED", "RESOURCE_EXHAUSTED"}) {
    ASSERT_EQ(NextStep(watch), step);
  }
}

TEST_F(KVTest, GetMany_KeepsTheOrderOfAnyNumberOfKeysAndFailsWithAnyOfThem) {
  node_.get_key.Always([](auto*, const v1::GetKeyRequest& request, v1::GetKeyResponse* response) {
    const std::string& key = request.binary_key();
    if (key == "forbidden") return ToStatus({google::rpc::PERMISSION_DENIED, "ACCESS_DENIED"});
    if (key != "absent") response->mutable_entry()->set_value("of " + key);
    return grpc::Status::OK;
  });
  EXPECT_TRUE(kv_.GetMany({}).value().empty());
  std::vector<std::string> keys = {"absent", "0"};
  for (int i = 0; i < 300; ++i) keys.push_back(std::to_string(i));
  const auto entries = kv_.GetMany(keys).value();
  ASSERT_EQ(entries.size(), keys.size());
  EXPECT_FALSE(entries[0].has_value());
  for (size_t i = 1; i < keys.size(); ++i) ASSERT_EQ(entries[i].value().value, "of " + keys[i]);
  EXPECT_EQ(kv_.GetMany({"a", "forbidden", "b"}).error().reason_name, "ACCESS_DENIED");
}

TEST_F(KVTest, FailedWatch_TellsAPollingLoopAndShowsNoOldRows) {
  ServeWatch({"reset", "a=1", "synced"}, /*breaks=*/true);
  node_.watch.Then(FailWith({google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION"}));
  KeyWatch watch = kv_.Watch("");
  ASSERT_EQ(NextStep(watch), "a=1 a");
  Result<bool> changed = false;
  while (changed.ok() && !changed.value()) changed = watch.Poll(std::chrono::milliseconds(1));
  ASSERT_FALSE(changed.ok());
  EXPECT_EQ(changed.error().reason_name, "UNKNOWN_TOPIC_OR_PARTITION");
  EXPECT_TRUE(watch.rows().empty());
  EXPECT_EQ(NextStep(watch), "UNKNOWN_TOPIC_OR_PARTITION");
}

TEST_F(KVTest, Poll_ReturnsFalseAtItsTimeLimitAndKeepsTheRows) {
  ServeWatch({"reset", "a=1", "synced"});
  KeyWatch watch = kv_.Watch("");
  ASSERT_TRUE(watch.Poll(Duration::max()).value());
  EXPECT_FALSE(watch.Poll(std::chrono::milliseconds(1)).value());
  EXPECT_EQ(watch.rows().size(), 1u);
}

TEST_F(KVTest, Lock_RepeatsItsNonceAndFencesAllItsWrites) {
  node_.key_lock.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  std::string value;
  const auto error = kv_.Lock("k", {std::chrono::hours(1), "me"}, [&value](const KeyLock& lock) {
    value = lock.value();
    EXPECT_TRUE(lock.Held());
    EXPECT_EQ(lock.token().value(), 40);
    KeyTxn txn;
    txn.deletes.push_back("other");
    EXPECT_TRUE(lock.Txn(txn).ok());
  });
  ASSERT_FALSE(error.has_value());
  EXPECT_EQ(HolderOf(value), "me");
  const std::vector<v1::LockRequest> sent = node_.key_lock.requests();
  ASSERT_EQ(sent.size(), 2u);
  EXPECT_EQ(sent[0].nonce(), sent[1].nonce());
  const v1::TxnRequest release = node_.commit.requests().at(1).txn();
  EXPECT_EQ(release.conditions(0).if_binary_value(), value);
  EXPECT_EQ(release.deletes(0).binary_key(), "k");
  EXPECT_EQ(node_.commit.requests().at(0).txn().conditions(0).if_binary_value(), value);
}

TEST_F(KVTest, Release_FindsALossUnlessAProxyHasRepeatedIt) {
  node_.commit.Then(FailWith(conflict_));
  EXPECT_TRUE(IsLockLost(kv_.Lock("k", {std::chrono::hours(1)}, [](const KeyLock&) {}).value()));
  const auto error = kv_.Lock("k", {std::chrono::hours(1)}, [this](const KeyLock&) {
    node_.commit.Then(Commits(/*duplicate=*/true));
    node_.key_lock.Then(LoseLock);
  });
  EXPECT_FALSE(error.has_value());
}

TEST_F(KVTest, ReleaseWithoutAStamp_RepeatsACallThatHangs) {
  const auto error = kv_.Lock("k", {std::chrono::seconds(6)}, [this](const KeyLock&) {
    const auto hang = [](grpc::ServerContext* call, auto...) { return HangUntilCancelled(call); };
    node_.init_producer.Always(hang);
    node_.key_lock.Then(hang);
  });
  EXPECT_FALSE(error.has_value());
  const std::vector<v1::LockRequest> sent = node_.key_lock.requests();
  ASSERT_EQ(sent.size(), 3u);
  EXPECT_TRUE(sent[2].release());
  EXPECT_EQ(sent[2].ticket(), "held");
}

TEST_F(KVTest, Waiter_RepeatsItsTicketAndCountsFailedCallsAsWaitingTime) {
  node_.key_lock.Then(LetWait);
  node_.key_lock.Then(FailWith({google::rpc::UNAVAILABLE, "SHUTTING_DOWN"}));
  ASSERT_FALSE(kv_.Lock("k", {std::chrono::hours(1)}, [](const KeyLock&) {}).has_value());
  const std::vector<v1::LockRequest> sent = node_.key_lock.requests();
  ASSERT_EQ(sent.size(), 3u);
  const auto waited = [&sent](size_t i) {
    return std::pair(sent[i].waited().seconds(), sent[i].waited().nanos());
  };
  for (size_t i = 1; i < sent.size(); ++i) {
    EXPECT_GT(waited(i), waited(i - 1));
    EXPECT_EQ(sent[i].ticket(), "waiting");
    EXPECT_FALSE(sent[i].has_wait());
  }
  EXPECT_TRUE(node_.watch.requests().empty());
}

TEST_F(KVTest, CancelledWaiter_HasSeenTheHolderAndReleasesByItsNonce) {
  node_.key_lock.Always([](auto* call, const v1::LockRequest& request, auto*) {
    return request.release() ? grpc::Status::OK : HangUntilCancelled(call);
  });
  ServeWatch({"reset", "k=" + std::string(32, 'f') + "-host-1", "synced"});
  std::string seen;
  LockOptions options;
  options.on_wait = [&seen](const std::string& holder) { seen += holder; };
  options.cancelled = [&seen] { return !seen.empty(); };
  EXPECT_EQ(kv_.Lock("k", options, MustNotRun).value().code, google::rpc::CANCELLED);
  EXPECT_EQ(seen, "host-1");
  size_t count = 2;
  while (node_.key_lock.Await(count) && !node_.key_lock.requests()[count - 1].release()) ++count;
  const std::vector<v1::LockRequest> sent = node_.key_lock.requests();
  EXPECT_EQ(sent.at(count - 1).nonce(), sent[0].nonce());
}

TEST_F(KVTest, LockWithoutAWait_IsAConflictAlsoAfterALostAnswer) {
  node_.key_lock.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  node_.key_lock.Then(FailWith(conflict_));
  LockOptions options;
  options.wait_max = Duration(0);
  EXPECT_TRUE(IsConflict(kv_.Lock("k", options, MustNotRun).value()));
  EXPECT_TRUE(node_.key_lock.requests().back().has_wait());
}

TEST_F(KVTest, NodeWithoutLock_FailsWithAdvice) {
  node_.key_lock.Always(nullptr);
  EXPECT_THAT(kv_.Lock("k", {}, MustNotRun).value().message,
              testing::HasSubstr("upgrade the nodes"));
}

TEST_F(KVTest, BadLockOption_IsNamed) {
  EXPECT_THAT(kv_.Lock("k", {Duration(1)}, MustNotRun).value().message, testing::HasSubstr("ttl"));
  EXPECT_THAT(kv_.Lock("k", {std::chrono::hours(1), "a b"}, MustNotRun).value().message,
              testing::HasSubstr("holder"));
}

TEST_F(KVTest, RefusedRenewal_LosesTheLock) {
  const auto error = kv_.Lock("k", {std::chrono::seconds(6)}, [this](const KeyLock& lock) {
    node_.key_lock.Then(LoseLock);
    EXPECT_TRUE(lock.AwaitLoss());
  });
  EXPECT_TRUE(IsLockLost(error.value()));
  EXPECT_FALSE(IsConflict(error.value()));
}

TEST_F(KVTest, FalseFence_LosesTheLockButTheCallersConditionDoesNot) {
  FakeError first_is_false = conflict_;
  first_is_false.metadata["condition"] = "0";
  node_.commit.Always(FailWith(first_is_false));
  const auto error = kv_.Lock("k", {std::chrono::hours(1)}, [](const KeyLock& lock) {
    KeyTxn txn;
    txn.deletes.push_back("other");
    txn.conditions.emplace_back("other", IfAbsent());
    EXPECT_TRUE(IsConflict(lock.Txn(txn).error()));
    EXPECT_TRUE(lock.Held());
    txn.conditions.clear();
    EXPECT_TRUE(IsConflict(lock.Txn(txn).error()));
    EXPECT_FALSE(lock.Held());
  });
  EXPECT_TRUE(IsLockLost(error.value()));
}

// The client's thread stands still from the sending of a renewal until after the loss.
TEST_F(KVTest, LateResponseToARenewal_RevivesNoLock) {
  Waiter<bool> lost;
  SetAnswer(node_.get_key, v1::GetKeyResponse());
  const auto error = kv_.Lock("k", {std::chrono::seconds(3)}, [&](const KeyLock& lock) {
    node_.key_lock.Then([&](auto* call, const auto& request, auto* response) {
      client_.core()->loop.Post([&lost] { lost.Take(); });
      return GrantLock(call, request, response);
    });
    EXPECT_TRUE(lock.AwaitLoss());
    lost.Give(true);
    EXPECT_TRUE(kv_.Get("k").ok());
    EXPECT_FALSE(lock.Held());
  });
  EXPECT_TRUE(IsLockLost(error.value()));
}

TEST_F(KVTest, LockThatWasGrantedLate_IsRenewedFirstAndTakenAgainAfterALoss) {
  node_.key_lock.Then([](auto* call, const auto& request, v1::LockResponse* response) {
    const grpc::Status status = GrantLock(call, request, response);
    response->mutable_held()->mutable_valid_for()->set_seconds(1000);
    return status;
  });
  node_.key_lock.Then(LoseLock);
  std::string value;
  const auto note = [&value](const KeyLock& lock) { value = lock.value(); };
  ASSERT_FALSE(kv_.Lock("k", {std::chrono::hours(1), "me"}, note).has_value());
  const std::vector<v1::LockRequest> sent = node_.key_lock.requests();
  ASSERT_EQ(sent.size(), 3u);
  EXPECT_EQ(sent[1].ticket(), "held");
  EXPECT_EQ(sent[2].ticket(), "");
  EXPECT_NE(sent[2].nonce(), sent[0].nonce());
  EXPECT_EQ(value, sent[2].nonce() + "-me");
}

}  // namespace
}  // namespace quorum::client
