package io.quorum.client;

import com.google.protobuf.ByteString;
import java.util.Map;

/**
 * A copy of a table.
 *
 * @param rows the last value of each key; unmodifiable
 * @param position the rows are the result of all records below it
 */
public record TableState(Map<ByteString, ByteString> rows, Position position) {}
