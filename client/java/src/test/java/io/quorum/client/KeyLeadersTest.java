package io.quorum.client;

import static io.quorum.client.ScriptedKeys.start;
import static io.quorum.client.ScriptedKeys.written;
import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.GetKeyRequest;
import io.quorum.v1.GetKeyResponse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * KV's hints of leaders. The client enters at node 1, and nodes 2 and 3 lead one partition each. A
 * busy machine can make a node lose its hints, so the tests wait until a call reaches a leader.
 */
@SuppressWarnings("NullAway.Init") // Each test connects after it has set up the nodes.
class KeyLeadersTest {
  private static final GetKeyResponse ABSENT = GetKeyResponse.getDefaultInstance();
  private static final String KEY = "acme/b";
  private static final int PARTITION = QuorumClient.partitionOf("acme", 2);
  private static final int LEADER = 2 + PARTITION;
  private static final int OTHER = 3 - PARTITION;

  private record Held(Future<?> call, ScriptedKeys.Asked<GetKeyRequest, GetKeyResponse> attempt) {}

  private final ScriptedKeys keys = new ScriptedKeys();
  private final List<ScriptedNode> nodes = new ArrayList<>();
  private QuorumClient client;
  private KV kv;

  @BeforeEach
  void startNodes() throws IOException {
    keys.leaders = List.of(2, 3);
    for (int id = 1; id <= 3; id++) {
      nodes.add(new ScriptedNode(id, keys));
    }
    for (ScriptedNode node : nodes) {
      node.partitions = 2;
      node.partitioner = "prefix";
      node.advertised = nodes.stream().map(ScriptedNode::address).toList();
    }
  }

  @AfterEach
  void close() {
    client.close();
    nodes.forEach(ScriptedNode::close);
  }

  @Test
  void busyClientCallsLeaderOfPrefixOrOfNamedPartition() throws Exception {
    assertNotEquals(PARTITION, QuorumClient.partitionOf(KEY, 2));
    connect();
    expectGetsAt(1, 99, kv);
    assertEquals(0, keys.descriptions.get());
    awaitCallAt(LEADER, () -> get(kv));
    expectGetsAt(1, 3, kv.withStaleReads());
    awaitCallAt(OTHER, () -> get(kv.partition(1 - PARTITION)));
  }

  @Test
  void stampedWritesCallLeaderWithShortTimeout() throws Exception {
    connect();
    var committed = CommitResponse.newBuilder().setTxn(written(5)).build();
    awaitCallAt(
        LEADER,
        () -> {
          var commit = answer(() -> kv.put(KEY, "v"), keys.commits, committed);
          long seconds = commit.request().getTxn().getTimeout().getSeconds();
          assertEquals(commit.node() == LEADER, seconds == 0);
          return commit.node();
        });
  }

  @Test
  void writesOfTenantTakeNoHint() throws Exception {
    connect();
    for (int i = 0; i < 2; i++) {
      awaitCallAt(LEADER, () -> get(kv));
      var put = start(() -> kv.put(KEY, "v"));
      var commit = keys.commits.take();
      commit.fail(Status.UNIMPLEMENTED);
      var txn = keys.txns.take();
      txn.reply(written(5));
      put.get();
      assertEquals(List.of(1, 1), List.of(commit.node(), txn.node()));
    }
  }

  @Test
  void movedLeaderIsFound() throws Exception {
    connect();
    awaitCallAt(LEADER, () -> get(kv));
    keys.leaders = List.of(3, 2);
    awaitCallAt(OTHER, () -> get(kv));
  }

  @Test
  void cutOffLeaderLosesRetryAndLaterCalls() throws Exception {
    connect();
    Held held = holdAtLeader();
    held.attempt.refuse("LEADER_NOT_AVAILABLE");
    expectRetryAtEntry(held);
    expectGetsAt(1, 3, kv);
    awaitCallAt(OTHER, () -> get(kv.partition(1 - PARTITION)));
  }

  @Test
  void leaderThatDoesNotAnswerLosesRetryAndLaterCalls() throws Exception {
    connect();
    Held held = holdAtLeader();
    // The deadline lies a second behind the client's own limit.
    assertTrue(requireNonNull(held.attempt.deadline()).timeRemaining(SECONDS) < 2);
    expectRetryAtEntry(held);
    expectGetsAt(1, 3, kv);
  }

  @Test
  void callerThatMayNotDescribeAsksRarelyAndFailsNoCall() throws Exception {
    keys.leaders = null;
    connect();
    long began = System.nanoTime();
    do {
      expectGetsAt(1, 250, kv);
    } while (System.nanoTime() - began < 2_000_000_000L || keys.descriptions.get() == 0);
    long pauses = (System.nanoTime() - began) / 10_000_000_000L;
    assertTrue(keys.descriptions.get() <= 1 + pauses, keys.descriptions + " descriptions");
  }

  @Test
  void proxyServesAllCallsIfLeadersAcceptButNeverAnswer() throws Exception {
    node(2).ignoreProbes();
    node(3).ignoreProbes();
    connect();
    while (node(LEADER).ignored.isEmpty()) {
      expectGetsAt(1, 10, kv);
    }
    expectGetsAt(1, 10, kv);
  }

  @Test
  void directClientDialsNoLeader() throws Exception {
    client = QuorumClient.builder(node(1).address()).direct(true).connect();
    while (keys.descriptions.get() < 2) {
      expectGetsAt(1, 10, client.kv("t"));
    }
    assertEquals(0, node(LEADER).connections.get());
  }

  private void connect() {
    client = QuorumClient.builder(node(1).address()).timeout(KeysFixture.WAIT).connect();
    kv = client.kv("t");
  }

  private ScriptedNode node(int id) {
    return nodes.get(id - 1);
  }

  /** Returns the node that has served a get. */
  private int get(KV view) throws Exception {
    return answer(() -> view.get(KEY), keys.gets, ABSENT).node();
  }

  /** Returns the first attempt. A hinted one may expire on a busy machine, so all are answered. */
  private static <Q, R> ScriptedKeys.Asked<Q, R> answer(
      Callable<?> call, BlockingQueue<ScriptedKeys.Asked<Q, R>> attempts, R answer)
      throws Exception {
    Future<?> running = start(call);
    var first = attempts.take();
    for (var next = first; !running.isDone(); next = attempts.poll(1, MILLISECONDS)) {
      if (next != null) {
        next.reply(answer);
      }
    }
    running.get();
    return first;
  }

  private void expectGetsAt(int node, int count, KV view) throws Exception {
    for (int i = 0; i < count; i++) {
      assertEquals(node, get(view));
    }
  }

  private static void awaitCallAt(int node, Callable<Integer> call) throws Exception {
    while (call.call() != node) {
      Thread.sleep(1);
    }
  }

  private Held holdAtLeader() throws Exception {
    while (true) {
      var held = new Held(start(() -> kv.get(KEY)), keys.gets.take());
      if (held.attempt.node() == LEADER) {
        return held;
      }
      held.attempt.reply(ABSENT);
      held.call.get();
    }
  }

  private void expectRetryAtEntry(Held held) throws Exception {
    var retry = keys.gets.take();
    assertEquals(1, retry.node());
    assertTrue(retry.request().getTimeout().getSeconds() <= 5, "the usual time has doubled");
    retry.reply(ABSENT);
    assertEquals(Optional.empty(), held.call.get());
  }
}
