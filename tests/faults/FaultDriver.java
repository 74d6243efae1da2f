import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.grpc.StatusRuntimeException;
import io.quorum.client.Committed;
import io.quorum.client.ConflictException;
import io.quorum.client.GetOptions;
import io.quorum.client.KV;
import io.quorum.client.KeyState;
import io.quorum.client.LeadOptions;
import io.quorum.client.LockLostException;
import io.quorum.client.LockOptions;
import io.quorum.client.Member;
import io.quorum.client.MemberReplacedException;
import io.quorum.client.NewRecord;
import io.quorum.client.OwnersWatch;
import io.quorum.client.Position;
import io.quorum.client.Producer;
import io.quorum.client.QuorumClient;
import io.quorum.client.QuorumException;
import io.quorum.client.RefusedException;
import io.quorum.client.Shard;
import io.quorum.client.Start;
import io.quorum.client.Table;
import io.quorum.client.Tail;
import io.quorum.client.TailEvent;
import io.quorum.client.TailMany;
import io.quorum.client.Txn;
import io.quorum.client.WriteOptions;
import io.quorum.client.Writer;
import io.quorum.v1.HistoryRequest;
import io.quorum.v1.HistoryResponse;
import io.quorum.v1.HistoryServiceGrpc;
import io.quorum.v1.KeyEntry;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The driver of the fault suite for the Java library. driver.py describes its protocol. */
final class FaultDriver {
  static final Duration POLL = Duration.ofMillis(50);

  final String topic;
  final String name;
  final Map<String, Long> options = new HashMap<>();
  private final CountDownLatch counting = new CountDownLatch(1);
  final CountDownLatch returning = new CountDownLatch(1);
  private final Semaphore syncs = new Semaphore(0);
  private final BlockingQueue<String> calls = new LinkedBlockingQueue<>();
  final CompletableFuture<Boolean> inputEnded = new CompletableFuture<>();

  private FaultDriver(List<String> words) {
    topic = words.get(2);
    name = words.get(3);
    for (String option : words.subList(4, words.size())) {
      String[] parts = option.split("=", 2);
      options.put(parts[0], parts.length == 1 ? 1 : Long.parseLong(parts[1]));
    }
  }

  public static void main(String[] words) throws InterruptedException, IOException {
    var driver = new FaultDriver(List.of(words));
    var commands = new Thread(driver::obey);
    commands.setDaemon(true);
    commands.start();
    var builder = QuorumClient.builder(words[1]).direct(driver.has("direct"));
    if (driver.has("batch-bytes")) {
      builder.batchBytes(driver.option("batch-bytes", 0));
    }
    if (driver.has("tls")) {
      builder.tlsDir(linkTlsFiles());
    }
    try (var client = connect(builder)) {
      driver.play(words[0], client);
    } catch (MemberReplacedException e) {
      say("exit replaced");
      return;
    } catch (QuorumException e) {
      say("exit error", e.getMessage());
      return;
    }
    say("exit ok");
  }

  /** The library takes a folder with fixed names. The suite deletes it with the key's. */
  private static Path linkTlsFiles() throws IOException {
    Path folder =
        Files.createTempDirectory(Path.of(System.getenv("DRIVER_KEY")).getParent(), "java");
    for (var file :
        Map.of("ca.crt", "DRIVER_CA", "tls.crt", "DRIVER_CERT", "tls.key", "DRIVER_KEY")
            .entrySet()) {
      Files.createSymbolicLink(
          folder.resolve(file.getKey()), Path.of(System.getenv(file.getValue())));
    }
    return folder;
  }

  /** Many JVMs start at once, so the first connection may take longer than the default timeout. */
  private static QuorumClient connect(QuorumClient.Builder builder) {
    for (int left = 4; ; left--) {
      try {
        return builder.connect();
      } catch (QuorumException e) {
        if (left == 0 || e.code() != io.grpc.Status.Code.UNAVAILABLE) {
          throw e;
        }
      }
    }
  }

  private void play(String role, QuorumClient client) throws InterruptedException {
    switch (role) {
      case "member" -> member(client);
      case "consume" -> new ConsumeRole(this).play(client);
      case "produce" -> produce(client);
      case "tail" -> tail(client);
      case "tail-many" -> tailMany(client);
      case "table" -> table(client);
      case "owners" -> owners(client);
      case "keys" -> keys(client);
      case "kv" -> kv(client);
      default -> throw new IllegalArgumentException("unknown role " + role);
    }
  }

  private void obey() {
    for (var lines = new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().iterator();
        lines.hasNext(); ) {
      String line = lines.next();
      switch (line) {
        case "count" -> counting.countDown();
        case "return" -> returning.countDown();
        case "stop" -> {
          // The member closes in the thread that completes the future, and that may take long.
          var _ = inputEnded.completeAsync(() -> true);
        }
        case "sync" -> syncs.release();
        default -> calls.add(line);
      }
    }
    inputEnded.complete(true);
  }

  boolean has(String option) {
    return options.containsKey(option);
  }

  int option(String option, long absent) {
    return Math.toIntExact(options.getOrDefault(option, absent));
  }

  static void say(Object... words) {
    String line = Stream.of(words).map(String::valueOf).collect(Collectors.joining(" "));
    System.out.println(line.replace('\n', ' '));
  }

  private void member(QuorumClient client) throws InterruptedException {
    var lead =
        LeadOptions.builder()
            .member(name)
            .address("at-" + name)
            .restartOnError(has("restart"))
            .stopAtFailure(has("stop-at-failure"))
            .leaveOnHang(has("leave-stuck"));
    Member member = client.lead(topic, lead.build(), this::work);
    var _ = inputEnded.thenRun(member::close);
    member.await();
  }

  private void work(Shard shard) throws InterruptedException {
    say("own", shard.partition(), shard.token().offset(), shard.table().size(), number(shard));
    try {
      if (has("hang")) {
        returning.await();
      }
      if (has("changes")) {
        showChanges(shard);
      } else {
        count(shard);
      }
    } finally {
      say("end", shard.partition(), shard.token().offset());
    }
  }

  private static int number(Shard shard) {
    String value = shard.table().get("n").map(ByteString::toStringUtf8).orElse("0");
    return Integer.parseInt(value.split(" ", 2)[0]);
  }

  private void count(Shard shard) throws InterruptedException {
    // Many idle shards must not keep the machine busy.
    for (Duration pause = POLL; counting.getCount() > 0; ) {
      if (shard.awaitEnd(pause)) {
        return;
      }
      pause = Duration.ofMillis(Math.min(1000, pause.toMillis() + 10));
    }
    for (boolean ended = shard.ended();
        !ended;
        ended = shard.awaitEnd(has("last-word") ? Duration.ZERO : POLL)) {
      try {
        step(shard);
      } catch (QuorumException e) {
        if (!has("deadline")) {
          throw e;
        }
      }
    }
    if (has("last-word")) {
      String outcome = "ok";
      try {
        step(shard);
      } catch (QuorumException e) {
        outcome = "failed";
      }
      say("last", shard.partition(), shard.token().offset(), outcome);
    }
  }

  private void step(Shard shard) {
    if (has("reconcile")) {
      ReconcileOption.step(shard);
      return;
    }
    if (shard.table().get("poison").isPresent()) {
      throw new IllegalStateException("the table has the key poison");
    }
    Writer writer =
        has("deadline") ? shard.withTimeout(Duration.ofMillis(options.get("deadline"))) : shard;
    if (has("oversized")) {
      var _ = shard.send(List.of(NewRecord.of("big", "x".repeat(2 << 20))));
    }
    try {
      writer.put("n", (number(shard) + 1) + " " + shard.token().offset());
    } catch (QuorumException e) {
      say("failed", shard.partition(), shard.token().offset(), e.getMessage());
      throw e;
    }
  }

  private static void showChanges(Shard shard) throws InterruptedException {
    Optional<ByteString> shown = Optional.empty();
    Position seen;
    do {
      seen = shard.table().position();
      Optional<ByteString> job = shard.table().get("job");
      if (job.isPresent() && !job.equals(shown)) {
        shown = job;
        say("seen", shard.partition(), job.get().toStringUtf8());
      }
    } while (shard.table().awaitChange(seen));
  }

  private ByteString padded(String text) {
    byte[] padding = new byte[option("pad", 0)];
    ThreadLocalRandom.current().nextBytes(padding);
    return ByteString.copyFromUtf8(has("pad") ? text + " " : text)
        .concat(ByteString.copyFrom(padding));
  }

  private void produce(QuorumClient client) throws InterruptedException {
    while (!counting.await(POLL.toMillis(), MILLISECONDS)) {
      if (inputEnded.isDone()) {
        return;
      }
    }
    // Without a scope, a failed send would also fail the client's close.
    Producer producer = client.producer(topic).scope();
    var window = new Semaphore(option("window", 1));
    for (int i = 1; !inputEnded.isDone(); i++) {
      var records = List.of(NewRecord.ofValue(padded(name + " " + i)));
      Writer writer = producer.partition(i % option("partitions", 1));
      if (has("window")) {
        int number = i;
        window.acquire();
        var sent = writer.send(records).whenComplete((done, e) -> sayOutcome(number, done, e));
        var _ = sent.whenComplete((done, e) -> window.release());
        continue;
      }
      try {
        sayOutcome(i, writer.append(records), null);
      } catch (QuorumException e) {
        sayOutcome(i, null, e);
      }
      Thread.sleep(10);
    }
    try {
      producer.flush();
    } catch (QuorumException printed) {
      // Each failure has had its line.
    }
  }

  private static void sayOutcome(int number, Committed done, Throwable error) {
    if (error == null) {
      say("acked", number, done.partition(), done.offset());
    } else {
      say(error instanceof RefusedException ? "refused" : "unknown", number, error.getMessage());
    }
  }

  private void tail(QuorumClient client) throws InterruptedException {
    Tail tail = client.tail(topic, 0, Start.earliest());
    while (!inputEnded.isDone()) {
      tail.poll(POLL).forEach(FaultDriver::show);
    }
  }

  private void tailMany(QuorumClient client) throws InterruptedException {
    TailMany tails = client.tailMany();
    for (int partition = 0; partition < option("partitions", 1); partition++) {
      tails.add(topic, partition, Start.earliest());
    }
    while (!inputEnded.isDone()) {
      tails.poll(POLL).forEach(FaultDriver::show);
    }
  }

  private static void show(TailEvent event) {
    if (event instanceof TailEvent.Entry entry) {
      say("record", entry.partition(), entry.offset(), entry.value().toStringUtf8());
    }
  }

  private void table(QuorumClient client) throws InterruptedException {
    Table table = client.table(topic, 0);
    for (String shown = ""; !inputEnded.isDone(); Thread.sleep(option("poll", 50))) {
      String view = view(table);
      if (!view.equals(shown)) {
        shown = view;
        say("rows", view);
      }
      if (syncs.tryAcquire()) {
        table.sync();
        say("synced", view(table));
      }
    }
  }

  private static String view(Table table) {
    Map<ByteString, ByteString> rows = table.state().rows();
    return Stream.of("a", "b")
        .map(key -> rows.get(ByteString.copyFromUtf8(key)))
        .map(value -> value == null ? "-" : value.toStringUtf8())
        .collect(Collectors.joining(" "));
  }

  private void keys(QuorumClient client) throws InterruptedException {
    Producer producer = client.producer(topic);
    KeyState state = null;
    for (var words = nextCall(); words.length > 0; words = nextCall()) {
      try {
        if (words[0].equals("get") || words[0].equals("stale")) {
          var get = GetOptions.builder().staleOk(words[0].equals("stale")).build();
          state = client.get(topic, ByteString.copyFromUtf8(words[1]), get);
          say("done ok", state.value().map(ByteString::toStringUtf8).orElse("-"));
        } else {
          write(producer, state, words);
          say("done ok");
        }
      } catch (QuorumException e) {
        sayFailure("done", e);
      }
    }
  }

  private static Committed write(Producer producer, KeyState state, String[] words) {
    String value = words[words.length - 1];
    if (words[0].equals("put")) {
      return value.equals("-") ? producer.delete(words[1]) : producer.put(words[1], value);
    }
    return value.equals("-")
        ? producer.compareAndDelete(state)
        : producer.compareAndSet(state, value);
  }

  /** Returns no words at the end of the input. */
  private String[] nextCall() throws InterruptedException {
    while (!inputEnded.isDone() || !calls.isEmpty()) {
      String line = calls.poll(POLL.toMillis(), MILLISECONDS);
      if (line != null) {
        return line.split(" ", -1);
      }
    }
    return new String[0];
  }

  private static void sayFailure(String start, QuorumException error) {
    switch (error) {
      case ConflictException _ -> say(start, "conflict");
      case LockLostException _ -> say(start, "lost");
      case RefusedException _ -> say(start, "refused", error.getMessage());
      default -> say(start, "unknown", error.getMessage());
    }
  }

  private void kv(QuorumClient client) throws InterruptedException {
    KV kv = client.kv(topic);
    for (var words = nextCall(); words.length > 0; words = nextCall()) {
      switch (words[0]) {
        case "start" -> start(kv, Stream.of(words).skip(1).toArray(String[]::new));
        case "watch" -> mirror(kv.watch(words[1]));
        case "history" -> history(client, words[1]);
        case "fenced", "held", "await-loss", "unlock" -> {}
        default -> {
          try {
            say("done ok" + call(kv, words));
          } catch (QuorumException e) {
            sayFailure("done", e);
          }
        }
      }
    }
  }

  private void history(QuorumClient client, String key) {
    var stub = HistoryServiceGrpc.newBlockingStub(client.channel());
    var request = HistoryRequest.newBuilder().setTopic(topic).setKey(key);
    var line = new StringBuilder("done ok");
    try {
      do {
        HistoryResponse page = stub.history(request.build());
        for (KeyEntry entry : page.getEntriesList()) {
          line.append(' ').append(entry.getDeleted() ? "-" : entry.getValue());
        }
        request.setPageToken(page.getNextPageToken());
      } while (!request.getPageToken().isEmpty());
      say(line);
    } catch (StatusRuntimeException e) {
      say("done refused", e.getMessage());
    }
  }

  private void start(KV kv, String[] words) {
    Runnable write =
        () -> {
          try {
            say("ended", words[1], "ok" + call(kv, words));
          } catch (QuorumException e) {
            sayFailure("ended " + words[1], e);
          } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
          }
        };
    new Thread(write).start();
  }

  /** Returns the further words of the answer, each after a space. */
  private String call(KV kv, String[] words) throws InterruptedException {
    String key = words[1];
    var write = WriteOptions.builder();
    switch (words[0]) {
      case "get" -> {
        return kv.get(key)
            .map(row -> " " + row.value().toStringUtf8() + " " + row.version())
            .orElse(" - -");
      }
      case "list" -> {
        return pairs(kv.list(key).stream());
      }
      case "put" -> {
        if (words[2].equals("-")) {
          kv.delete(key);
        } else {
          kv.put(key, words[2]);
        }
      }
      case "cas" ->
          kv.put(
              key,
              words[2],
              (words[3].equals("-") ? write.ifAbsent() : write.ifVersion(words[3])).build());
      case "lease" -> kv.put(key, words[2], write.ttl(millis(words[3])).build());
      case "lock" ->
          kv.lock(
              key, LockOptions.builder().ttl(millis(words[2])).holder(name).build(), this::hold);
      case "try" ->
          kv.lock(key, LockOptions.builder().maxWait(millis(words[2])).build(), this::hold);
      case "cancel" -> {
        var lasting = LockOptions.builder().ttl(Duration.ofHours(1)).build();
        var caller = new Thread(() -> kv.lock(key, lasting, lock -> {}));
        caller.start();
        caller.join(millis(words[2]).toMillis());
        caller.interrupt();
        caller.join();
      }
      case "echo" -> {
        return " " + kv.put(key, words[2]).value().toStringUtf8();
      }
      default -> throw new IllegalArgumentException("unknown command " + words[0]);
    }
    return "";
  }

  private void hold(KV.Lock lock) throws InterruptedException {
    say("locked", lock.token().offset());
    for (var words = nextCall();
        words.length > 0 && !words[0].equals("unlock");
        words = nextCall()) {
      switch (words[0]) {
        case "held" -> say("held", lock.held());
        case "await-loss" -> {
          lock.awaitEnd();
          return;
        }
        case "fenced" -> {
          try {
            lock.txn(Txn.builder().put(words[1], words[2]).build());
            say("fenced ok");
          } catch (QuorumException e) {
            say("fenced failed", e.getMessage());
          }
        }
        default -> throw new IllegalArgumentException("unknown command " + words[0]);
      }
    }
  }

  private void mirror(KV.Watch watch) throws InterruptedException {
    while (!inputEnded.isDone()) {
      watch.poll(POLL).ifPresent(step -> say("map" + pairs(step.rows().values().stream())));
    }
  }

  private static String pairs(Stream<KV.Entry> rows) {
    return rows.sorted(Comparator.comparing(row -> row.key().toStringUtf8()))
        .map(row -> " " + row.key().toStringUtf8() + "=" + row.value().toStringUtf8())
        .collect(Collectors.joining());
  }

  private static Duration millis(String word) {
    return Duration.ofMillis(Long.parseLong(word));
  }

  private void owners(QuorumClient client) throws InterruptedException {
    OwnersWatch watch = client.watchOwners(topic, LeadOptions.DEFAULT_GROUP);
    while (!inputEnded.isDone()) {
      watch.poll(POLL).ifPresent(now -> say("owners", now.members().size(), now.unowned().size()));
    }
  }
}
