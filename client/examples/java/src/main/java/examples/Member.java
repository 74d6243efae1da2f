package examples;

import com.google.protobuf.ByteString;
import io.grpc.*;
import io.grpc.stub.BlockingClientCall;
import io.quorum.v1.*;
import java.util.*;
import java.util.concurrent.*;

/** One of several copies that share the partitions of a topic. It signs each one that it gets. */
public final class Member {
  static final LeadRequest.Join.Builder join = LeadRequest.Join.newBuilder();
  static final Map<Integer, Holding> owned = new HashMap<>();
  static final Deque<BlockingClientCall<LeadRequest, LeadResponse>> calls = new ArrayDeque<>();
  static Channel channel;
  static long patience = 5_000, interval = 1_000;

  /** Begins the work of an owner. One with state first reads the partition up to `data_end`. */
  static void own(LeadResponse.Grant.Partition grant) {
    var held = Holding.newBuilder().setPartition(grant.getPartition()).setToken(grant.getToken());
    end(owned.getOrDefault(held.getPartition(), held.build()));
    owned.put(held.getPartition(), held.setLeaderEpoch(grant.getLeaderEpoch()).build());
    System.out.println("own " + held.getPartition() + " " + held.getToken());
    var append = AppendRequest.newBuilder().setTopic(join.getTopic()).setTopicId(join.getTopicId());
    append.setPartition(grant.getPartition()).getProducerBuilder().setBaseSequence(0)
        .setProducerId(grant.getProducerId()).setProducerEpoch(grant.getProducerEpoch());
    append.addRecordsBuilder().setKey(ByteString.copyFromUtf8("owner"))
        .setValue(ByteString.copyFromUtf8(join.getMember() + " " + grant.getToken()));
    // The log refuses the append if this member was replaced meanwhile. Then `lost` follows.
    var log = LogServiceGrpc.newBlockingStub(channel);
    var request = append.build();
    var _ = ForkJoinPool.commonPool().submit(() -> QuorumLog.retry(log::append, request));
  }

  static void end(Holding held) {
    if (owned.getOrDefault(held.getPartition(), held).getToken() != held.getToken()) return;
    if (owned.remove(held.getPartition()) == null) return;
    System.out.println("end " + held.getPartition() + " " + held.getToken());
  }

  static void onJoined(LeadResponse.Joined joined) {
    // A closed stream counts as the end of the member, unless a newer one has joined.
    while (calls.size() > 1) calls.removeFirst().cancel("replaced", null);
    join.setTopicId(joined.getTopicId());
    patience = millis(joined.getTimeout()) / 3;
    interval = millis(joined.getHeartbeatInterval());
    var held = joined.getClaimsList().stream().map(Holding::getPartition).toList();
    for (var one : List.copyOf(owned.values())) if (!held.contains(one.getPartition())) end(one);
  }

  static long millis(com.google.protobuf.Duration time) {
    return time.getSeconds() * 1_000 + time.getNanos() / 1_000_000;
  }

  /** Follows one stream until it ends or falls silent. */
  static void serve(BlockingClientCall<LeadRequest, LeadResponse> call) throws Exception {
    call.write(LeadRequest.newBuilder().setJoin(join.clone().addAllClaims(owned.values())).build());
    var heartbeat = LeadRequest.Heartbeat.newBuilder();
    long now = System.nanoTime() / 1_000_000, heard = now, due = Long.MAX_VALUE;
    for (; now < heard + patience; now = System.nanoTime() / 1_000_000) {
      var out = LeadRequest.newBuilder();
      if (now >= due) {
        call.write(out.setHeartbeat(heartbeat.setNumber(heartbeat.getNumber() + 1)).build());
        due = now + interval;
        continue;
      }
      try {
        var in = call.read(Math.min(due, heard + patience) - now, TimeUnit.MILLISECONDS);
        if (in == null) return;
        if (in.hasJoined()) onJoined(in.getJoined());
        if (in.hasJoined()) due = now;
        if (in.hasJoined() || in.hasAlive()) heard = System.nanoTime() / 1_000_000;
        in.getGrant().getPartitionsList().forEach(Member::own);
        in.getLost().getPartitionsList().forEach(Member::end);
        var revoked = in.getRevoke().getPartitionsList();
        revoked.forEach(Member::end);
        revoked.forEach(held -> out.getReleaseBuilder().addPartitions(held));
        in.getStandby().getAddList().forEach(next -> out.getReadyBuilder().addPartitions(next));
        if (out.hasRelease() || out.hasReady()) call.write(out.build());
      } catch (TimeoutException expected) {
        // A heartbeat is due.
      }
    }
  }

  public static void main(String[] words) throws Exception {
    if (words.length != 3) throw new IllegalArgumentException("usage: HOST:PORT,... TOPIC MEMBER");
    channel = QuorumLog.connect(words[0]);
    // The stream has its own channel, so that a failed append does not choose its node.
    var nodes = QuorumLog.connect(words[0]);
    join.setTopic(words[1]).setMember(words[2]).setInstance(new Random().nextLong() | 1);
    while (true) {
      try {
        calls.add(LeadServiceGrpc.newBlockingV2Stub(nodes).lead());
        serve(calls.getLast());
        nodes.leave();
      } catch (StatusException error) {
        // `pause` throws the errors that last, such as MEMBER_REPLACED.
        QuorumLog.pause(error.getStatus().asRuntimeException(error.getTrailers()));
      }
    }
  }
}
