#include "service/transport/authorizer/call_authorizer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/access/bucket.h"
#include "base/access/entries.h"
#include "base/plant.h"
#include "google/protobuf/util/time_util.h"
#include "quorum/v1/admin.pb.h"
#include "service/transport/authorizer/denial.h"

namespace quorum::transport {
namespace {

// The audit log shows less of a name, and no ACL entry has so long a prefix.
constexpr size_t kKeptNameBytesMax = 512;
static_assert(kKeptNameBytesMax > access::kNameSizeMax);

// The node cannot judge the call yet.
CallError AskAgain(const std::string& why) {
  return CallError(v1::ERROR_REASON_LEADER_NOT_AVAILABLE, why + ": retry, or use another node")
      .WithRetryAfter(std::chrono::milliseconds(100))
      .Refused();
}

google::protobuf::Timestamp TimestampAt(int64_t ms) {
  return google::protobuf::util::TimeUtil::MillisecondsToTimestamp(ms);
}

}  // namespace

CallAuthorizer::CallAuthorizer(AuthorizerState& authorizer, const MethodRules& rules,
                               const ServerCall& call)
    : authorizer_(authorizer),
      rules_(rules),
      call_(call),
      credential_(Credential::Of(call, authorizer.config, rules.rights().right)) {}

bool CallAuthorizer::MayWaive() const {
  return authorizer_.config.access == AccessMode::kAudit && rules_.rights().right != Right::kNode &&
         !rules_.rights().changes_access && credential_.kind != Credential::Kind::kNotANode;
}

Meter CallAuthorizer::meter() const {
  const Right right = rules_.rights().right;
  const bool reads = right == Right::kAnyGrant || right == Right::kDescribe ||
                     right == Right::kRead || right == Right::kObserve;
  return reads ? Meter::kReads : Meter::kWrites;
}

void CallAuthorizer::CountPlaintext() const {
  if (call_.origin().tls) return;
  const bool of_node = is_node() || call_.origin().port == Port::kPeer ||
                       credential_.kind == Credential::Kind::kWrongPort;
  ++(of_node ? authorizer_.plaintext_of_nodes : authorizer_.plaintext_of_clients);
}

CallError CallAuthorizer::Unauthenticated(absl::string_view why) const {
  return CallError(v1::ERROR_REASON_UNAUTHENTICATED, std::string(why))
      .With("principal", principal_)
      .With("role", RoleFor({rules_.rights().right}))
      .Refused();
}

std::optional<CallError> CallAuthorizer::Admit() {
  MutexLock lock(&mutex_);
  CountPlaintext();
  if (credential_.kind == Credential::Kind::kWrongPort) {
    return CallError(v1::ERROR_REASON_WRONG_PORT,
                     "a call with the header quorum-principal belongs on the port for nodes, and "
                     "this is the port for clients")
        .Refused();
  }
  if (is_node()) principal_ = access::kNode;
  if (const auto& names = call_.origin().certificate;
      names.has_value() && credential_.kind == Credential::Kind::kNotANode) {
    principal_ = access::PrincipalOfCertificate(names->uris, names->common_names, names->dns_names)
                     .value_or(access::kAnonymous);
  }
  if (auto error = Check()) return error;
  const Need need{rules_.rights().right};
  if (rules_.rights().changes_access && !call_.origin().tls) {
    return Deny(Unauthenticated("an access change needs TLS on every hop: use TLS, and run "
                                "all nodes with --tls-mode=dial or a later step"),
                need, /*may_waive=*/false);
  }
  if (auto error = OpenQuota()) return error;
  admitted_ = true;
  NoteNeed(need);
  if (!rules_.rights().checked_again) {
    // Such a stream may stay open for days, and would keep an old table in memory.
    waived_ = true;
    table_.reset();
    jwts_.reset();
  }
  return std::nullopt;
}

std::optional<CallError> CallAuthorizer::RecheckRequest() {
  MutexLock lock(&mutex_);
  // Each request of a request stream is like a call of its own.
  const bool is_next = requests_ > 0 && rules_.streams_responses();
  if (is_next) counted_ = false;
  if (rules_.rights().checked_again &&
      ((is_next && std::exchange(waived_, false)) || IsOutdated())) {
    if (auto error = Check()) return error;
  }
  // The later pieces of an upload wait instead (guarded_call.h).
  return requests_ == 0 || is_next ? CheckDebt() : std::nullopt;
}

std::optional<CallError> CallAuthorizer::RecheckStream() {
  MutexLock lock(&mutex_);
  if (!rules_.rights().checked_again || !IsOutdated()) return std::nullopt;
  if (authorizer_.tables.Get() != nullptr) return Check();
  // The grants are not known now, but a token can expire or lose its key.
  if (credential_.kind == Credential::Kind::kBearer) jwts_ = authorizer_.Jwts();
  return CheckIdentity();
}

bool CallAuthorizer::IsOutdated() const {
  if (is_node()) return false;
  return table_ != authorizer_.tables.Get() ||
         (credential_.kind == Credential::Kind::kBearer && jwts_ != authorizer_.Jwts()) ||
         (expires_ms_.has_value() && authorizer_.clock.WallTimeMs() >= *expires_ms_);
}

std::optional<CallError> CallAuthorizer::Check() {
  if (is_node()) return std::nullopt;
  table_ = authorizer_.tables.Get();
  if (credential_.kind == Credential::Kind::kBearer) jwts_ = authorizer_.Jwts();
  rate_.reset();
  if (auto error = CheckIdentity()) return error;
  const bool metered = table_ != nullptr && is_entry_node() && rules_.rights().metered;
  if (const access::Quota* quota = metered ? table_->QuotaOf(principal_) : nullptr) {
    rate_ = meter() == Meter::kReads ? quota->read_bytes_per_second : quota->write_bytes_per_second;
    if (!rules_.rights().rate_limited || call_.IsPaidFor()) rate_.reset();
    calls_max_ = quota->calls_max;
  }
  const Right right = rules_.rights().right;
  if (right == Right::kNothing) return std::nullopt;
  if (table_ == nullptr && right != Right::kNode) return Postpone();
  for (const Need& need : kept_needs_) {
    if (auto error = CheckNeed(need)) return error;
  }
  return CheckNeed({right});
}

std::optional<CallError> CallAuthorizer::CheckIdentity() {
  const int64_t now_ms = authorizer_.clock.WallTimeMs();
  const Need need{rules_.rights().right};
  absl::StatusOr<access::Identity> identity =
      credential_.Identify(table_.get(), jwts_.get(), now_ms);
  if (identity.ok() && !admitted_) principal_ = identity->principal;
  if (identity.ok() && identity->principal == principal_ && !unauthenticated_) {
    // A forwarded token keeps its expiry while there is no table.
    if (table_ != nullptr || identity->expires_ms.has_value()) expires_ms_ = identity->expires_ms;
    if (now_ms < expires_ms_.value_or(INT64_MAX)) return std::nullopt;
  }
  if (now_ms >= expires_ms_.value_or(INT64_MAX)) {
    return CallError(v1::ERROR_REASON_CREDENTIAL_EXPIRED,
                     "the token of this call has expired: resume in a new call with a new token")
        .With("principal", principal_)
        .Refused();
  }
  unauthenticated_ = unauthenticated_ || !admitted_;
  if (credential_.kind == Credential::Kind::kFaulty) {
    authorizer_.refused_credentials.Note(credential_.text, authorizer_.clock.Now());
  }
  if (absl::IsUnavailable(identity.status())) return Postpone();
  if (identity.ok() && unauthenticated_) {
    waived_ = true;
    return std::nullopt;
  }
  const std::string why(identity.ok() ? "the token has got another name"
                                      : identity.status().message());
  CallError error = Unauthenticated(why);
  if (access::IsUnknownKey(identity.status())) {
    error.With("cause", "unknown_signing_key");
    // Every client retries this error, so none fails in the moment before the node has a new key.
    if (authorizer_.may_find_key != nullptr && authorizer_.may_find_key(why)) {
      error = AskAgain(why + ", and is asking the apiserver for new keys");
    } else if (jwts_ == authorizer_.Jwts()) {
      authorizer_.refused_credentials.Note(why, authorizer_.clock.Now());
    }
  }
  return Deny(error, need, MayWaive(), why);
}

std::optional<CallError> CallAuthorizer::Postpone() {
  if (MayWaive()) {
    waived_ = true;
    return std::nullopt;
  }
  return AskAgain(
      "this node has not read the whole metadata log yet, so it does not know the ACLs");
}

bool CallAuthorizer::Holds(const Need& need) const {
  return is_node() || waived_ || (table_ != nullptr && Meets(*table_, principal_, need));
}

CallError CallAuthorizer::DenialFor(const Need& need) const {
  return DenialOf(table_.get(), principal_, need);
}

std::optional<CallError> CallAuthorizer::CheckNeed(const Need& need) {
  return Holds(need) ? std::nullopt : Deny(DenialFor(need), need, MayWaive());
}

std::optional<CallError> CallAuthorizer::Deny(const CallError& error, const Need& need,
                                              bool may_waive, const std::string& reason) {
  if (may_waive && std::exchange(waived_, true)) return std::nullopt;
  // The node that has forwarded the call has logged it.
  if (may_waive && !is_entry_node()) return std::nullopt;
  const Decision decision = may_waive ? Decision::kWouldDeny : Decision::kDeny;
  authorizer_.Count(decision);
  counted_ = true;
  if (may_waive) {
    waived_role_ = RoleFor(need);
    waived_reason_ = reason;
    // A change gets exactly one line, with its outcome.
    if (rules_.rights().audited && IsWorthAnAuditLine(need) && !has_written_) return std::nullopt;
  }
  AuditEntry entry = EntryOf(decision, ReasonName(error.reason()));
  if (need.topic.has_value()) entry.topics = {need.topic->substr(0, kKeptNameBytesMax)};
  entry.role = RoleFor(need);
  entry.reason = reason;
  authorizer_.audit.NoteRefusal(entry);
  if (may_waive) return std::nullopt;
  line_.reset();
  return error;
}

void CallAuthorizer::NoteRequest(size_t bytes) {
  MutexLock lock(&mutex_);
  if (requests_++ > 0) CountPlaintext();
  const uint64_t cost = access::CostOfCall(bytes);
  prepaid_ = cost - bytes;
  Charge(cost);
}

std::optional<CallError> CallAuthorizer::Authorize(google::protobuf::Message* request) {
  MutexLock lock(&mutex_);
  denied_.clear();
  if (auto error = CheckSenders(*request)) return error;
  if (is_between_nodes()) return std::nullopt;
  if (rules_.rights().naming == Rights::Naming::kEntries) {
    // Before the denied entries lose their names.
    NoteRequestInLine(*request);
    JudgeEntries(request);
  } else if (rules_.rights().naming != Rights::Naming::kParts) {
    if (auto error = JudgeWhole(*request)) return error;
  }
  const bool is_piece = requests_ > 1 && !rules_.streams_responses();
  if (!counted_ && !is_piece && is_entry_node()) authorizer_.Count(Decision::kAllow);
  NoteRequestInLine(*request);
  return std::nullopt;
}

// Only appends are not audited, and only they carry records. A stream shows its first request.
void CallAuthorizer::NoteRequestInLine(const google::protobuf::Message& request) {
  if (!line_.has_value() || !line_->lists.empty() || !rules_.rights().audited) return;
  line_->lists[rules_.rights().changes_access ? "changes" : "request"] = DescribeMessage(request);
  const auto* trial = request.GetDescriptor()->FindFieldByName("validate_only");
  line_->validate_only = trial != nullptr && request.GetReflection()->GetBool(request, trial);
}

std::optional<CallError> CallAuthorizer::CheckSenders(const google::protobuf::Message& request) {
  const std::optional<tls::AllowedNodeIds>& right = call_.origin().node;
  if (!right.has_value() || right->every_node) return std::nullopt;
  for (const int32_t sender : rules_.SendersOf(request)) {
    if (right->Fits(NodeId(sender))) continue;
    CallError error(v1::ERROR_REASON_ACCESS_DENIED,
                    absl::StrCat("the request says that it comes from node ", sender,
                                 ", but its certificate is that of another node"));
    error.With("principal", principal_).With("role", access::kNode).Refused();
    return Deny(error, {Right::kNode}, /*may_waive=*/false);
  }
  return std::nullopt;
}

std::optional<CallError> CallAuthorizer::JudgeWhole(const google::protobuf::Message& request) {
  for (const Need& need : rules_.NeedsOf(request)) {
    if (auto error = JudgeNeed(request, need)) return error;
    NoteNeed(need);
  }
  return std::nullopt;
}

// A stream keeps its keys even if it has the whole topic now, so that it outlives a narrowed grant.
std::optional<CallError> CallAuthorizer::JudgeNeed(const google::protobuf::Message& request,
                                                   Need need) {
  const bool is_kept =
      need.topic.has_value() && (rules_.streams_requests() || rules_.streams_responses());
  const bool has_topic = Holds(need);
  if (has_topic && !is_kept) return std::nullopt;
  const auto check = [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    std::optional<CallError> error = CheckNeed(need);
    if (need.key.has_value() && Planted(Plant::kWatchOutlivesItsPrefix)) return error;
    if (!error.has_value() && is_kept) kept_needs_.push_back(need);
    return error;
  };
  const std::vector<absl::string_view> keys = rules_.KeysOf(request, need.right);
  if (keys.empty()) return check();
  for (const absl::string_view key : keys) {
    need.key = std::string(key.substr(0, kKeptNameBytesMax));
    if (auto error = check()) return error;
  }
  is_confined_ = is_confined_ || (!has_topic && need.right == rules_.rights().right);
  return std::nullopt;
}

void CallAuthorizer::JudgeEntries(google::protobuf::Message* request) {
  bool runs = false;
  denied_ = rules_.ClearDenied(request, [&](const Need& need) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (!Holds(need) && (!MayWaive() || CheckNeed(need).has_value())) return false;
    NoteNeed(need);
    runs = true;
    return true;
  });
  if (denied_.empty()) return;
  // The entries that run still get their line.
  std::optional<AuditEntry> line = runs ? std::move(line_) : std::nullopt;
  (void)Deny(DenialFor(denied_.front().need), denied_.front().need, /*may_waive=*/false);
  line_ = std::move(line);
}

// The table is that of the last check, which an open stream repeats whenever the grants change.
std::optional<CallError> CallAuthorizer::AuthorizeTopic(const std::string& topic) {
  MutexLock lock(&mutex_);
  return CheckNeed({rules_.rights().right, topic});
}

void CallAuthorizer::AddDenials(google::protobuf::Message* response) const {
  MutexLock lock(&mutex_);
  for (const DeniedEntry& denied : denied_) {
    rules_.WriteDenial(denied, DenialFor(denied.need), response);
  }
}

bool CallAuthorizer::CanSee(absl::string_view topic) const {
  MutexLock lock(&mutex_);
  return is_node() || MayWaive() || (table_ != nullptr && table_->MayDescribe(principal_, topic));
}

bool CallAuthorizer::Has(Right right, const std::optional<std::string>& topic) const {
  MutexLock lock(&mutex_);
  return Holds({right, topic});
}

// The credential decides, because any client can set `forwarded_by`.
bool CallAuthorizer::IsConfined() const {
  MutexLock lock(&mutex_);
  return is_confined_ && is_entry_node() && !MayWaive() && !Planted(Plant::kTenantsStampIsAccepted);
}

void CallAuthorizer::Describe(v1::DescribeCallerResponse* response) const {
  response->set_principal(principal_);
  response->set_tls_mode(Name(authorizer_.config.tls_mode));
  response->set_access_mode(Name(authorizer_.config.access));
  std::optional<tls::Validity> first;
  int64_t due_ms = INT64_MAX;
  for (const auto& [path, validity] : authorizer_.validities()) {
    if (!first.has_value() || validity.end_ms < first->end_ms) first = validity;
    if (validity.IsDue(authorizer_.clock.WallTimeMs())) due_ms = std::min(due_ms, validity.end_ms);
  }
  if (first.has_value()) {
    *response->mutable_certificate_start_time() = TimestampAt(first->start_ms);
    *response->mutable_certificate_expire_time() = TimestampAt(first->end_ms);
  }
  if (due_ms != INT64_MAX) *response->mutable_due_certificate_expire_time() = TimestampAt(due_ms);
  MutexLock lock(&mutex_);
  if (expires_ms_.has_value()) *response->mutable_token_expire_time() = TimestampAt(*expires_ms_);
  const std::shared_ptr<const access::Table> table = authorizer_.tables.Get();
  if (table == nullptr || is_node()) return;
  for (const access::AclEntry& grant : table->GrantsOf(principal_)) {
    v1::AccessGrant* message = response->add_grants();
    message->set_principal(grant.principal);
    message->set_role(static_cast<v1::AccessRole>(grant.role));
    message->set_topic(grant.topic);
  }
  const access::Quota* quota = table->QuotaOf(principal_);
  if (quota == nullptr) return;
  v1::PrincipalQuota* message = response->mutable_quota();
  message->set_principal(quota->principal);
  if (const auto rate = quota->write_bytes_per_second) message->set_write_bytes_per_second(*rate);
  if (const auto rate = quota->read_bytes_per_second) message->set_read_bytes_per_second(*rate);
  if (const auto calls = quota->calls_max) message->set_calls_max(*calls);
}

// All open calls are counted, so that a quota that is set later knows of them.
std::optional<CallError> CallAuthorizer::OpenQuota() {
  if (is_node() || !is_entry_node() || !rules_.rights().metered) return std::nullopt;
  if (auto error = CheckDebt()) return error;
  if (call_.IsInner()) return std::nullopt;
  is_open_in_ledger_ = authorizer_.quotas.Open(principal_, calls_max_, authorizer_.clock.Now());
  if (is_open_in_ledger_) return std::nullopt;
  return Throttled(ThrottleCause::kCallQuota,
                   absl::StrCat(principal_, " has ", calls_max_.value_or(0),
                                " open calls on this node, which is the calls_max of its quota: "
                                "end some, or have the quota raised"))
      .With("principal", principal_)
      .With("limit", calls_max_.value_or(0))
      .Refused();
}

std::optional<CallError> CallAuthorizer::CheckDebt() const {
  // A Tail waits instead (guarded_call.h).
  if (rules_.is_tail()) return std::nullopt;
  const Duration wait = Debt();
  if (wait == Duration::zero()) return std::nullopt;
  const uint64_t rate = rate_.value_or(0);
  return Throttled(ThrottleCause::kByteQuota,
                   absl::StrCat(principal_, " is above its quota of ", rate,
                                meter() == Meter::kReads ? " read" : " written",
                                " bytes a second on this node: wait, or have the quota raised"))
      .WithRetryAfter(wait)
      .With("principal", principal_)
      .With("limit", absl::StrCat(rate))
      .Refused();
}

Duration CallAuthorizer::Debt() const {
  if (!rate_.has_value()) return Duration::zero();
  return authorizer_.quotas.Wait(principal_, meter(), *rate_, authorizer_.clock.Now());
}

Duration CallAuthorizer::QuotaWait() const {
  MutexLock lock(&mutex_);
  return Debt();
}

void CallAuthorizer::Charge(uint64_t bytes) {
  if (rate_.has_value())
    authorizer_.quotas.Charge(principal_, meter(), bytes, *rate_, authorizer_.clock.Now());
}

void CallAuthorizer::NoteScanned(uint64_t bytes) {
  MutexLock lock(&mutex_);
  Charge(bytes);
}

void CallAuthorizer::NoteResponse(size_t bytes) {
  MutexLock lock(&mutex_);
  // The first response shows that a stream was accepted. Its end may be days away.
  if (line_.has_value() && rules_.streams_responses()) WriteLine("STARTED");
  if (meter() != Meter::kReads) return;
  const uint64_t paid = std::min<uint64_t>(prepaid_, bytes);
  prepaid_ -= paid;
  Charge(bytes - paid);
}

void CallAuthorizer::NoteNeed(const Need& need) {
  if (!is_entry_node() || has_written_) return;
  if (!line_.has_value()) {
    if (!uses_node_certificate() && !(rules_.rights().audited && IsWorthAnAuditLine(need))) return;
    line_ = EntryOf(Decision::kAllow, "");
  }
  std::vector<std::string>& topics = line_->topics;
  if (!need.topic.has_value() || topics.size() == kAuditTopicsMax) return;
  std::string topic = need.topic->substr(0, kKeptNameBytesMax);
  if (std::count(topics.begin(), topics.end(), topic) == 0) topics.push_back(std::move(topic));
}

AuditEntry CallAuthorizer::EntryOf(Decision decision, std::string outcome) const {
  return {principal_, call_.RemoteAddress(), rules_.name(), {}, decision, std::move(outcome)};
}

void CallAuthorizer::WriteLine(std::string outcome) {
  if (!line_.has_value()) return;
  line_->outcome = std::move(outcome);
  if (waived_role_ != nullptr) {
    line_->decision = Decision::kWouldDeny;
    line_->role = waived_role_;
    line_->reason = waived_reason_;
  }
  authorizer_.audit.Write(*line_);
  line_.reset();
  has_written_ = true;
}

void CallAuthorizer::End(const grpc::Status& status, const grpc::ByteBuffer* response) {
  MutexLock lock(&mutex_);
  if (std::exchange(is_open_in_ledger_, false)) authorizer_.quotas.Close(principal_);
  if (!line_.has_value()) return;
  std::string outcome = OutcomeOf(RpcStatusOf(status));
  // The status of a batch is OK even if all its entries have failed.
  if (const auto batch = response == nullptr ? nullptr : rules_.ParseBatchResponse(*response)) {
    const auto& failed = line_->lists["failed"] = DescribeMessage(*batch, /*only_failed=*/true);
    if (!failed.empty()) outcome = failed.front().substr(failed.front().rfind('=') + 1);
  }
  WriteLine(std::move(outcome));
}

}  // namespace quorum::transport
