import com.google.protobuf.ByteString;
import io.quorum.client.Batch;
import io.quorum.client.ConsumeOptions;
import io.quorum.client.Member;
import io.quorum.client.QuorumClient;
import io.quorum.client.Start;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;

/** The role {@code consume} of the Java driver. driver.py describes its protocol. */
final class ConsumeRole {
  private final FaultDriver driver;
  private final AtomicInteger calls = new AtomicInteger();

  ConsumeRole(FaultDriver driver) {
    this.driver = driver;
  }

  void play(QuorumClient client) throws InterruptedException {
    var consume =
        ConsumeOptions.builder()
            .member(driver.name)
            .batchRecords(driver.option("batch", 1000))
            .untilEnd(driver.has("until-end"))
            .storeInterval(millis("interval"))
            .onError(error -> FaultDriver.say("failed", error.partition(), error.getMessage()));
    if (driver.has("latest")) {
      consume.start(Start.latest());
    } else if (driver.has("since")) {
      consume.start(Start.from(Instant.ofEpochMilli(driver.options.get("since"))));
    }
    Member member =
        client.consume(driver.topic, driver.topic + "-group", consume.build(), this::handle);
    var _ = driver.inputEnded.thenRun(member::close);
    member.await();
  }

  private Duration millis(String option) {
    return Duration.ofMillis(driver.option(option, 0));
  }

  private void handle(Batch batch) throws InterruptedException {
    var offsets = batch.entries().stream().map(entry -> Long.toString(entry.offset()));
    String grant = batch.partition() + " " + batch.token().offset();
    FaultDriver.say("batch", grant, offsets.collect(Collectors.joining(" ")));
    if (hasValue(batch, "poison")) {
      throw new IllegalStateException("a value is poison");
    }
    boolean lost = false;
    while (hasValue(batch, "hang") && driver.returning.getCount() > 0 && !lost) {
      lost = batch.awaitLoss(FaultDriver.POLL);
    }
    Duration pause = millis("each").multipliedBy(batch.entries().size()).plus(millis("pause"));
    if (lost || (!pause.isZero() && batch.awaitLoss(pause))) {
      FaultDriver.say("cancelled", grant);
      throw new IllegalStateException("the partition is lost");
    }
    if (driver.has("flaky") && calls.incrementAndGet() % driver.option("flaky", 1) == 0) {
      throw new IllegalStateException("the handler is flaky");
    }
    FaultDriver.say("handled", grant);
  }

  private static boolean hasValue(Batch batch, String text) {
    ByteString value = ByteString.copyFromUtf8(text);
    return batch.entries().stream().anyMatch(entry -> value.equals(entry.value()));
  }
}
