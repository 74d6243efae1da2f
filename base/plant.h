// Planted bugs: bugs that are built in on purpose, to test the tests (docs/internals/testing.md,
// "Planted bugs"). A test switches one on at run time (plant_testing.h), and the simulator must
// find it. A release is built without QUORUM_PLANTS. There Planted() is always false, and the
// compiler removes the planted code.
//
// Thread: any.

#pragma once

namespace quorum {

enum class Plant {
  kNone,
  // A vote is answered before it is synced.
  kVoteLeavesBeforeSync,
  // A leader goes on leading its epoch after a restart.
  kLeaderLeadsOnAfterRestart,
  // Half of the voters count as a majority.
  kHalfIsAMajority,
  // The leader counts records that it has not synced itself.
  kLeaderCountsUnsyncedTail,
  // A follower sends its next Fetch before its appended records are synced.
  kFetchLeavesBeforeSync,
  // The watermark counts at the first record of the epoch instead of after it.
  kWatermarkShowsAtEpochStart,
  // A Fetch that diverges still counts as an acknowledgement.
  kDivergingFetchMovesProgress,
  // Truncation below the watermark is allowed.
  kTruncationBelowWatermark,
  // The list of epochs is not cut when the log is cut.
  kEpochIndexIsNotCut,
  // A parked Fetch gets no answer when its leader loses the leadership.
  kParkedFetchHangs,
  // A read is answered without proof of leadership.
  kRefusalWithoutProof,
  // A write that was in flight during a truncation raises the durable end.
  kCompletionOutlivesTruncation,
  // A replica that is opened late starts with the first voters of the partition.
  kLateReplicaTakesFirstVoters,
  // A partition that has changed is left out of its session's message instead of being withdrawn.
  kLeftOutInsteadOfWithdrawn,
  // The acked floor is raised before the write that it covers is synced.
  kFloorRisesBeforeSync,
  // After a restart, the end of the log is acknowledged although it was never synced.
  kRecoveredTailCountsAsSynced,
  // A duplicate of an uncommitted batch is acknowledged at once.
  kDuplicateIsToldBeforeCommit,
  // An append that is in the log is refused when the leadership is lost.
  kLoggedAppendIsRefused,
  // A truncation does not undo the producer states.
  kProducersOutliveTruncation,
  // Producer states expire by the clock of each node.
  kProducersExpireByLocalClock,
  // A forwarder repeats an append of unknown outcome.
  kForwarderRepeatsUnknown,
  // A client is told "refused" although an earlier attempt of its append has an unknown outcome.
  kRefusalHidesUnknown,
  // The condition of an append is judged against the high watermark.
  kConditionIsJudgedAtWatermark,
  // A session answer that was sent before a read began counts as proof for that read.
  kOldAnswerProvesARead,
  // The condition of an append is judged against the log end.
  kConditionIsJudgedAtLogEnd,
  // After a restart, the producer states above the stored ones are lost.
  kRestartForgetsProducers,
  // The condition of a retried append is judged before the retry is recognised as a duplicate.
  kConditionIsJudgedBeforeRetry,
  // Timers run on while votes are synced, and a granted vote is dropped if its voter has changed
  // its role.
  kSlowSyncsCountAsSilence,
  // A replica accepts every claim about a leader or an epoch.
  kAnyClaimIsBelieved,
  // A node keeps the first address that it has heard for another node.
  kFirstAddressStays,
  // A start counts if its number is high enough, even if it has forgotten something.
  kFenceIsACounter,
  // An empty log above a start is compared as if it had no epoch.
  kEmptyLogVotesAsEpochZero,
  // A replica trims its log before the adoption is committed.
  kStartRisesBeforeCommit,
  // The leader adopts its own image without a majority for it.
  kMinorityImageIsAdopted,
  // A fold keeps the record before a tombstone.
  kFoldKeepsDeletedValue,
  // A fold drops a key whose newer record lies above the point.
  kFoldLooksAboveThePoint,
  // The state at a point includes the next batch.
  kPointStateIsTakenLate,
  // The write that installs a snapshot keeps the end bound of the old log.
  kInstallForgetsEndBound,
  // An image counts as held before it is synced, so the log below it is deleted too early.
  kImageIsHeldBeforeSync,
  // A refilled replica judges candidates by its new, shorter log.
  kRefilledVotesByItsNewLog,
  // A refilled replica campaigns before it has reached its promised end.
  kRefilledCampaigns,
  // A read round counts an old request of a replica that has become a voter since.
  kReadRoundCreditsNewVoter,
  // A reader below the start goes on without the whole image.
  kReaderSkipsTheImage,
  // A reader in the middle of an image gets the rest of a newer one.
  kReaderContinuesInAnotherImage,
  // A node deletes replicas because a half-loaded catalog lacks them.
  kHalfReadCatalogBuries,
  // Retention follows the leader's clock without a majority for it.
  kRetentionTrustsOneClock,
  // A download is installed over a log that has grown since the offer.
  kLateDownloadIsInstalled,
  // A trim deletes a voter set that is still needed.
  kTrimDeletesVoterSet,
  // A replica with a damaged log gives it up without a promised end.
  kDamagedLogPromisesNothing,
  // The state at a point is dropped although the point can still be adopted.
  kPointIsThinnedTooEarly,
  // A leader changes the voters while the change before is not committed.
  kSecondChangeBeforeCommit,
  // A leader changes the voters before it has committed a record of its epoch.
  kVotersChangeBeforeFirstCommit,
  // One record adds a voter and removes another one.
  kTwoVotersChangeAtOnce,
  // A leader appends its own removal, and goes on counting itself.
  kLeaderRemovesItself,
  // A replica outside the voter set gets records above the watermark.
  kObserverGetsUncommittedRecords,
  // A replica that was deleted returns without its promised end.
  kReturningReplicaForgetsPromise,
  // A replica that is no voter by its own log never notices that its leader is gone.
  kObserverRefusesPollsPermanently,
  // The assignment of a partition changes while the partition is being created.
  kAssignmentChangesWhileCreating,
  // A fold of the catalog forgets that a directory was replaced.
  kRetiredDirectoryRegistersAgain,
  // The acknowledgement of an older start counts after a newer start was heard.
  kOlderStartAcknowledges,
  // An image of a running directory counts, because only the nonces of its starts are compared.
  kImagePassesByItsNonces,
  // A leader whose catalog is behind undoes the changes of a newer plan.
  kOldPlanIsFollowed,
  // A replacement is added before the dead voter is removed.
  kAdditionBeforeDeadVoterLeaves,
  // A replica of a quorum that was recovered without it takes the new leader for an ordinary one.
  kGenerationIsNotCompared,
  // A catalog that was recovered from an older copy deletes the partitions that it does not know.
  kRecoveredCatalogBuries,
  // After a recovery, a name gets the producer epochs again that its lost bindings had.
  kRecoveryRepeatsProducerEpochs,
  // A reader that has seen lost records goes on at its offset.
  kLostPositionIsServed,
  // The binding for a grant is answered before it is committed.
  kGrantLeavesBeforeCommit,
  // The binding for a grant replaces any binding.
  kBindingIgnoresItsCondition,
  // A coordinator believes a claim that the partition's leader has not confirmed.
  kClaimIsBelievedUnchecked,
  // A coordinator answers a heartbeat without proof of its leadership.
  kAliveWithoutReadRound,
  // A member whose relay was lost gets only the grace time.
  kLostRelayCountsAsClose,
  // A relay says `closed` also if its own node has ended the member's stream.
  kRelayInventsClose,
  // A new coordinator gives away bound partitions before their owners could claim them.
  kNewCoordinatorDoesNotWait,
  // A replica with damaged voter sets is refilled by the rule for two voters.
  kRefillTrustsDamagedVoters,
  // The refusal of a start expires when the refusing voter is silent.
  kRefusalExpires,
  // A restart forgets the refusal of a start.
  kRestartForgetsRefusal,
  // A relay that moves a tail to another stream asks for one offset too many.
  kRelayResumesLate,
  // A reader whose records are gone goes on without a reset.
  kResetIsDropped,
  // A node whose catalog lags tells a client that an added partition does not exist.
  kLaggingCatalogDeniesPartition,
  // A topic that grows gets a second coordinator in the same epoch.
  kGrowthReplacesCoordinator,
  // A recovered catalog does not look for partitions that its lost records had added.
  kAddedPartitionsStayForgotten,
  // A topic that predates a recovery of the catalog may grow.
  kTopicGrowsAfterRecovery,
  // A leader judges a condition on keys by the writes that it remembers from an earlier epoch.
  kKeyWindowOutlivesEpoch,
  // A leader forgets the write of a key, and still accepts conditions from before it.
  kEvictionKeepsKeyFloor,
  // A leader remembers only the keys of appends that have a condition on keys.
  kPlainAppendSkipsKeyWindow,
  // A standing request that is still open counts as proof for a later read.
  kOpenRequestProvesARead,
  // An early request proves a read while the request before it, with a withdrawal, is missing.
  kPollOvertakesWithdrawal,
  // A follower takes a response for that of its newest request, whichever the leader had executed.
  kOldResponseServesNewFetch,
  // A leader sends ahead as if all its responses were echoed.
  kSendingAheadIgnoresCredit,
  // A leader counts the records that it has sent ahead as acknowledged.
  kSentCountsAsDurable,
  // A leader counts a Fetch that it has parked again as a sign of life.
  kSentCountsAsHeartbeat,
  // A follower takes an entry that continues another position than its log end.
  kEntrySkipsPositionCheck,
  // A follower continues after an entry whose last batches were damaged.
  kPartialEntryContinues,
  // A follower dates an entry by its newest acknowledgement, although the entry may be older.
  kOldEntryLooksFresh,
  // An acknowledgement that has waited for its fsync replaces a newer Fetch.
  kAcknowledgementErasesFetch,
  // A follower grants credit however much waits for its disk.
  kCreditIgnoresDisk,
  // A new leader refuses all attempts of an older epoch's batch before it has committed a record.
  kNewLeaderRefusesAllAttempts,
  // A table keeps its rows when its log is reset.
  kTableKeepsRowsAtReset,
  // A table keeps its rows when its partition is recovered from a lost majority.
  kTableOutlivesRecovery,
  // The leader checks the keys that a Txn writes, not those of its conditions.
  kCheckedKeysAreIgnored,
  // A condition fails on the word of a table that may be stale.
  kConditionFailsWithoutReadIndex,
  // A watch continues after its first page at the end of the log.
  kWatchSkipsAfterPage,
  // A token from between `reset` and `synced` resumes a watch.
  kUnsyncedTokenResumes,
  // An expiry deletes the key even if it was written meanwhile.
  kExpiryIsUnconditional,
  // A lease counts from the timestamp of its record.
  kLeaseCountsFromTimestamp,
  // A table that is loaded again restarts its leases.
  kReloadRestartsLeases,
  // A Put is marked as a renewal without a condition on its key.
  kRenewalMarkIsUnchecked,
  // A Put without a TTL leaves the lease of the key's earlier record.
  kPermanentPutKeepsLease,
  // A watcher joins a feed that is ahead of it.
  kFeedAdmitsLaggingWatcher,
  // A watcher that a feed has dropped goes on behind the entries that it has missed.
  kLeaverResumesAtFeed,
  // A watcher's own tail goes on delivering after the watcher has joined a feed.
  kSupersededTailDelivers,
  // A token names the feed's position while entries below it still wait.
  kHeartbeatOvertakesEntries,
  // A watch is synced before its tail has reached the position of its last page.
  kSyncedBeforeLastPage,
  // A watch follows the log from its last page instead of its first.
  kTailBeginsAtLastPage,
  // A condition fails without a lookup of the write's stamp.
  kStampIsNotLookedUp,
  // The stamp is looked up before the refresh that makes the condition false.
  kStampIsLookedUpEarly,
  // An attempt on the node that has taken the write lacks the stamp.
  kLocalAttemptIsUnstamped,
  // A write of keys is reported as refused after an attempt with an unknown outcome.
  kTxnRefusalHidesUnknown,
  // A linearizable reader joins a question for the high watermark that has left already.
  kReaderJoinsSentQuestion,
  // Concurrent writes get the same stamp.
  kSlotIsShared,
  // A node that has repeated a Commit reports its own duplicate, so the client stamps it again.
  kRelayKeepsDuplicateMark,
  // A full producer table takes the retry of a stamp that it has evicted for a new write.
  kEvictedStampCountsAsNew,
  // A retry names a committed position that its node has learned after the first attempt.
  kRetryTakesNewPosition,
  // `if_owner` holds until the binding that replaces the owner is committed.
  kOwnerIsJudgedAtWatermark,
  // `if_owner` is judged before a retry is recognised as a duplicate.
  kOwnerIsJudgedBeforeRetry,
  // A topic with history is compacted up to the end of its log.
  kHistoryLimitIsIgnored,
  // The records above the limit of the history count for the size that makes a compaction due.
  kHistoryCountsForFold,
  // A compaction that ends at the limit restarts the erasure deadline of the records above it.
  kOfferRestartsDeadline,
  // A search by time needs an older batch above a compacted image.
  kSearchNeedsOlderBatch,
  // A compaction is offered that ends where the present image does.
  kFoldIsOfferedAtImageEnd,
  // History selects records by the timestamps of their writers.
  kHistoryTrustsWritersTime,
  // A page of History goes on in the snapshot that has overtaken it.
  kHistoryPassesReset,
  // A lock's queue misses that its key has become absent.
  kTurnWakeUpLost,
  // A turn that its waiter does not use never ends.
  kTurnNeverEnds,
  // A write waits for a stamp although the leader has answered others all the while.
  kLiveLeaderKeepsWaiters,
  // A write that gets no producer id goes unstamped to a leader that may be silent.
  kWriteWithoutIdGoesAtOnce,
  // A follower whose early pre-vote has failed waits for a whole new fetch timeout.
  kLonePreVoteRestartsTimeout,
  // A write that cannot be repeated waits for a replaced leader that its node does not suspect.
  kUnsuspectedLeaderKeepsWrite,
  // A preferred leader that was deposed never asks for its leadership again.
  kDeposedLeaderStaysAway,
  // A write that has left the queue for stamps fails if the leader has no room for it.
  kFreedWriteFailsIfThrottled,
  // A burst in one topic leaves no producer id for the others.
  kBurstTakesAllProducerIds,
  // A throttled write is sent again although its deadline leaves no time for a commit.
  kThrottledWriteIgnoresDeadline,
  // A node forgets that a leader is slow whenever no write holds a slot.
  kIdleSlotsForgetSlowLeader,
  // A leader takes all appends although it commits only those whose callers have given up.
  kLateCommitsRefuseNothing,
  // One caller's impossible deadlines make a leader refuse the appends of a patient one.
  kHastyCallerRefusesOthers,
  // A node takes any number of waiters for locks, if they are spread over topics.
  kWaitersOfNodeUnbounded,
  // A node denies a topic that its copy of the metadata log does not have yet.
  kLaggingCatalogDeniesTopic,
  // A prefix that ends within the first component is served by one partition.
  kOpenComponentHasOnePartition,
  // A tenant's counter keeps its deleted keys.
  kTenantCounterIgnoresDeletes,
  // A retry's committed_offset counts although the client took it from another partition.
  kForeignCommittedOffsetCounts,
  // The conditions of a tenant need `read` on the written keys, instead of on their own.
  kConditionKeyIsUnchecked,
  // A prefix in bytes needs no ACL entry.
  kBinaryPrefixIsUnchecked,
  // A tenant counts as a writer of the whole topic, so its stamp is accepted.
  kTenantsStampIsAccepted,
  // A watch goes on while its caller may read any prefix.
  kWatchOutlivesItsPrefix,
  // A node compresses and compacts although older programs may still have to read its log.
  kLevelHoldsNothingBack,
  // A leader compresses the batches of a compacted topic.
  kCompactedTopicIsCompressed,
  // A Fetch gets the compressed form without asking for it.
  kReaderGetsCompressedForm,
  // The window of a link grows with the plain size of compressed batches.
  kLinkIsMeasuredInPlainBytes,
  // A response fills its plain budget with more bytes than the follower's link carries in time.
  kResponseOutgrowsLink,
  // A batch leaves in chunks although its compressed form fits into the response.
  kPlainSizeDecidesOnChunks,
  // The budget of a Fetch counts compressed bytes, so the plain ones overrun the follower's memory.
  kBudgetCountsStoredBytes,

  // Consume stores an ack without `if_owner`.
  kAckIgnoresOwner,
  // Consume stores an ack whatever the stored position is.
  kAckIgnoresPosition,
  // A new stream of Consume drops the acks that its first request repeats.
  kRepeatedAckIsDropped,
  // Consume sends heartbeats for a client that does not answer its batch.
  kNodeVouchesForSilentClient,
  // A new stream of Consume joins without the claims of its token.
  kResumeForgetsClaims,
  // Consume answers a number from a heartbeat that it has sent earlier.
  kLeaseFromEarlierHeartbeat,
  // Lock takes any value of its key for that of a lost answer.
  kLockAdoptsForeignValue,
};

#ifdef QUORUM_PLANTS

namespace plants {
// Only plant_testing.h writes it.
inline Plant active = Plant::kNone;
// tools/release/flavour.py refuses a program with this text.
[[gnu::used, gnu::retain]] inline const char kMark[] = "quorum development build: planted bugs";
}  // namespace plants

inline bool Planted(Plant plant) { return plants::active == plant; }

#else

constexpr bool Planted(Plant) { return false; }

#endif

}  // namespace quorum
