package io.quorum.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.ByteString;
import io.quorum.client.Position;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The values that other libraries, stubs and people store. The texts have ' for quotes. */
class StoredPositionTest {
  @Test
  void formatIsThatOfAllLibraries() {
    var position = new Position(797, 3, -1);
    String text = "{'topicId':'18446744073709551615','offset':'797','lastEpoch':'3'}";
    assertEquals(text, StoredPosition.format(position).replace('"', '\''));
    assertEquals(position, parse(text));
  }

  @Test
  void allFormsOfProtobufAreRead() {
    assertEquals(new Position(0, 0, 0), parse(" {'offset': 0, 'lastEpoch': null}\n"));
    assertEquals(
        new Position(1000, 2, 9007199254740993L),
        parse("{'by':{'offset':[1]},'offset':1e3,'last_epoch':2.0,'topic_id':9007199254740993}"));
  }

  @Test
  void nothingElseIsPosition() {
    for (String text :
        List.of(
            "",
            "5",
            "[]",
            "{}",
            "{offset:5}",
            "{'offset':null}",
            "{'offset':true}",
            "{'offset':''}",
            "{'offset':-1}",
            "{'offset':1.5}",
            "{'offset':'1e999999999'}",
            "{'offset':'4611686018427387904'}",
            "{'offset':1,'offset':2}",
            "{'offset':1,'topicId':'18446744073709551616'}",
            "{'offset':1} {}",
            "{'offset':1")) {
      assertThrows(IllegalArgumentException.class, () -> parse(text), text);
    }
  }

  private static Position parse(String text) {
    return StoredPosition.parse(ByteString.copyFromUtf8(text.replace('\'', '"')));
  }
}
