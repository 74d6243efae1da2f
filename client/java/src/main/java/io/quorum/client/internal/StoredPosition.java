package io.quorum.client.internal;

import com.google.gson.stream.JsonReader;
import com.google.gson.stream.JsonToken;
import com.google.protobuf.ByteString;
import io.quorum.client.Position;
import java.io.IOException;
import java.io.StringReader;
import java.math.BigDecimal;
import java.util.HashMap;
import java.util.Map;

/**
 * A position in the topic of a consumer group: the start of a TailRequest in protobuf's JSON. Any
 * thread may call this class.
 *
 * <p>Protobuf's own JsonFormat would tie users to one major version of protobuf-java.
 */
final class StoredPosition {
  private static final int OFFSET_BITS = 62;
  private static final int DIGITS_MAX = 20;

  private StoredPosition() {}

  static String format(Position position) {
    var text = new StringBuilder("{");
    if (position.topicId() != 0) {
      text.append("\"topicId\":\"").append(Long.toUnsignedString(position.topicId())).append("\",");
    }
    text.append("\"offset\":\"").append(position.offset()).append('"');
    if (position.lastEpoch() != 0) {
      text.append(",\"lastEpoch\":\"").append(position.lastEpoch()).append('"');
    }
    return text.append('}').toString();
  }

  /** Throws {@link IllegalArgumentException}, whose message does not quote the value. */
  static Position parse(ByteString value) {
    Map<String, Long> fields = new HashMap<>();
    try (var json = new JsonReader(new StringReader(value.toStringUtf8()))) {
      json.beginObject();
      while (json.hasNext()) {
        readField(json, fields);
      }
      json.endObject();
      // This throws if anything follows the object.
      var _ = json.peek();
    } catch (IOException | IllegalStateException e) {
      throw new IllegalArgumentException("it is not a JSON object with numbers");
    }
    Long offset = fields.get("offset");
    if (offset == null) {
      throw new IllegalArgumentException("it has no offset");
    }
    return new Position(
        offset, fields.getOrDefault("lastEpoch", 0L), fields.getOrDefault("topicId", 0L));
  }

  private static void readField(JsonReader json, Map<String, Long> fields) throws IOException {
    String name =
        switch (json.nextName()) {
          case "offset" -> "offset";
          case "lastEpoch", "last_epoch" -> "lastEpoch";
          case "topicId", "topic_id" -> "topicId";
          default -> "";
        };
    if (name.isEmpty() || json.peek() == JsonToken.NULL) {
      json.skipValue();
    } else if (fields.put(name, number(name, json.nextString())) != null) {
      throw new IllegalArgumentException("it has " + name + " twice");
    }
  }

  private static long number(String name, String text) {
    int bits = name.equals("topicId") ? Long.SIZE : OFFSET_BITS;
    String problem = "its " + name + " is not an integer from 0 to below 2^" + bits;
    try {
      var number = new BigDecimal(text);
      // A huge exponent would take long to expand.
      if (number.signum() < 0
          || Math.abs((long) number.scale()) > DIGITS_MAX
          || number.toBigIntegerExact().bitLength() > bits) {
        throw new IllegalArgumentException(problem);
      }
      return number.longValue();
    } catch (NumberFormatException | ArithmeticException e) {
      throw new IllegalArgumentException(problem);
    }
  }
}
