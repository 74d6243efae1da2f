package io.quorum.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.quorum.v1.Owners;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;

class UnownedWatchTest {
  @Test
  void largeGroupAsksRarelyExceptToConfirmSuspicion() {
    assertEquals(List.of(0, 2, 4), questions(3, List.of()).subList(0, 3));
    assertEquals(List.of(0, 40), questions(400, List.of()));
    assertEquals(List.of(0, 1, 2, 42), questions(400, List.of(1, 2)));
  }

  /** Returns the numbers of the looks that ask the coordinator. */
  private static List<Integer> questions(int members, List<Integer> unowned) {
    var all = Collections.nCopies(members, Owners.Member.getDefaultInstance());
    Owners owners = Owners.newBuilder().addAllMembers(all).addAllUnowned(unowned).build();
    var watch = new UnownedWatch();
    var looks = new ArrayList<Integer>();
    for (int number = 0; number < 50; number++) {
      if (watch.look()) {
        looks.add(number);
        watch.note(owners);
      }
    }
    return looks;
  }
}
