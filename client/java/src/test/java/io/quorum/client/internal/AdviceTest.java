package io.quorum.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;

class AdviceTest {
  @Test
  void nameWithDashIsNoOptionAndIdIsUnsigned() {
    var input = new TopicPartition("-in", 3);
    assertEquals("; run: quorumctl seek --group=-g --repair -- -in:3", Advice.repair("-g", input));
    assertEquals(
        "; to skip the record, run: quorumctl seek --group=g --skip=5"
            + " --topic-id=18446744073709551615 -- -in:3",
        Advice.skip("g", input, 5, -1));
    assertEquals(
        "; to grow the group, run: quorumctl topic alter --partitions=2 --force -- -g",
        Advice.growGroup("-g", 2));
  }

  @Test
  void invalidNameGetsNoCommand() {
    for (String bad : List.of("a b", "$(id)", "a\n", "ä", ".", "..", "x".repeat(250))) {
      assertEquals("", Advice.repair(bad, new TopicPartition("in", 0)));
      assertEquals("", Advice.skip("g", new TopicPartition(bad, 0), 5, 7));
      assertEquals("", Advice.createGroup(bad, 1) + Advice.growGroup(bad, 2));
    }
  }
}
