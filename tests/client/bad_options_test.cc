// An option from a configuration file never ends the process: each call fails, and names it.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "client/admin.h"
#include "client/consumer.h"
#include "client/cpp/calls/option_checks.h"
#include "client/get.h"
#include "client/keyed_table.h"
#include "client/lead.h"
#include "client/owners_watch.h"
#include "client/producer.h"
#include "client/quorum_client.h"
#include "client/read.h"

namespace quorum::client {
namespace {

template <typename Options>
using BadOptions = std::vector<std::pair<std::string, std::function<void(Options&)>>>;

constexpr Duration kBadOptionWait = std::chrono::seconds(20);

// Nobody listens there, so a call that is attempted fails with another error.
ClientOptions OptionsWithoutNode() {
  ClientOptions options;
  options.bootstrap = {"unix:/nonexistent/quorum"};
  return options;
}

void ExpectNamed(const std::optional<Error>& error, const std::string& option) {
  ASSERT_TRUE(error.has_value()) << option;
  EXPECT_EQ(error->origin, Error::Origin::kNotSent) << option;
  EXPECT_EQ(error->code, google::rpc::INVALID_ARGUMENT) << option;
  EXPECT_THAT(error->message, testing::HasSubstr("::" + option));
}

void ExpectProducerNames(const QuorumClient& client, const ProducerOptions& options,
                         const std::string& option) {
  Producer producer(client, options);
  ExpectNamed(producer.Init({"t", 0}).error(), option);
  ExpectNamed(std::get<Refused>(producer.AppendAndWait({{"t", 0}, {RecordOf("v")}})).error, option);
  EXPECT_TRUE(producer.Flush(kBadOptionWait));
}

void ExpectReadersName(const QuorumClient& client, ConsumerOptions options,
                       const std::string& option) {
  for (const bool one_stream : {false, true}) {
    options.one_stream = one_stream;
    Consumer consumer(client, options);
    consumer.Add(TailSpec{{"t", 0}});
    ExpectNamed(std::get<TailFailure>(consumer.Next(kBadOptionWait).value().event).error, option);
  }
  TableOptions table;
  table.consumer = options;
  ExpectNamed(KeyedTable(client, {"t", 0}, table).Poll(kBadOptionWait).error(), option);
}

void ExpectMemberNames(const QuorumClient& client, const LeadOptions& options,
                       const std::string& option) {
  ExpectNamed(Member(client, "t", options, [](Shard&) {}).Wait(), option);
}

TEST(BadOptionsTest, OfAClient) {
  const BadOptions<ClientOptions> cases = {
      {"bootstrap", [](auto& o) { o.bootstrap.clear(); }},
      {"contact_time_max", [](auto& o) { o.contact_time_max = Duration(-1); }},
      {"attempt_timeout", [](auto& o) { o.attempt_timeout = Duration::min(); }},
  };
  for (const auto& [option, spoil] : cases) {
    ClientOptions options = OptionsWithoutNode();
    spoil(options);
    const QuorumClient client(options);
    ExpectNamed(Admin(client).DescribeTopic("t").error(), option);
    ExpectNamed(ReadLog(client, {{"t", 0}}).error(), option);
    ExpectNamed(GetKey(client, {"t", "k", 0}).error(), option);
    ExpectNamed(OwnersWatch(client, "t", "").Next().error(), option);
    ExpectProducerNames(client, {}, option);
    ExpectReadersName(client, {}, option);
    ExpectMemberNames(client, {}, option);
  }
}

TEST(BadOptionsTest, OfAProducer) {
  const BadOptions<ProducerOptions> cases = {
      {"name", [](auto& o) { o.name.assign(256, 'n'); }},
      {"name", [](auto& o) { o.name = "\xff"; }},
      {"outstanding_max", [](auto& o) { o.outstanding_max = 0; }},
      {"outstanding_max", [](auto& o) { o.outstanding_max = 6; }},
  };
  const QuorumClient client(OptionsWithoutNode());
  for (const auto& [option, spoil] : cases) {
    ProducerOptions options;
    spoil(options);
    ExpectProducerNames(client, options, option);
  }
}

TEST(BadOptionsTest, OfAReader) {
  ConsumerOptions options;
  options.timeout = Duration(-1);
  ExpectReadersName(QuorumClient(OptionsWithoutNode()), options, "timeout");
}

TEST(BadOptionsTest, OfAMember) {
  const BadOptions<LeadOptions> cases = {
      {"name", [](auto& o) { o.name.assign(256, 'n'); }},
      {"address", [](auto& o) { o.address.assign(1025, 'a'); }},
      {"timeout", [](auto& o) { o.timeout = Duration(0); }},
  };
  const QuorumClient client(OptionsWithoutNode());
  for (const auto& [option, spoil] : cases) {
    LeadOptions options;
    spoil(options);
    ExpectMemberNames(client, options, option);
  }
}

TEST(BadOptionsTest, WhatRanWithRelease55b0722IsNoBadOption) {
  ClientOptions client = OptionsWithoutNode();
  client.connect_timeout = Duration(0);
  EXPECT_FALSE(CheckOptions(client).has_value());
  ProducerOptions producer;
  producer.timeout = Duration(0);
  EXPECT_FALSE(CheckOptions(producer).has_value());
  LeadOptions member;
  member.append_timeout = Duration(0);
  member.follow = true;
  member.tables = false;
  EXPECT_FALSE(CheckOptions(member).has_value());
}

TEST(BadOptionsTest, ExtremeValuesOfTheOthersOnlyFailToReachANode) {
  for (const Duration time : {Duration::min(), Duration(0), Duration::max()}) {
    ClientOptions options = OptionsWithoutNode();
    options.avoid_time = time;
    options.retry = {time, time, -1, time};
    if (time > Duration(0)) options.connect_timeout = options.attempt_timeout = time;
    const QuorumClient client(options);
    ProducerOptions producing;
    producing.buffer_bytes_max = producing.batch_bytes_max = 0;
    producing.timeout = std::chrono::milliseconds(50);
    const AppendOutcome outcome =
        Producer(client, producing).AppendAndWait({{"t", 0}, {RecordOf("v")}});
    EXPECT_NE(std::get<Refused>(outcome).error.code, google::rpc::INVALID_ARGUMENT);
  }
}

}  // namespace
}  // namespace quorum::client
