package io.quorum.client.internal;

import java.lang.System.Logger;

/** The library's logger. No message may contain a token, a key or a record. */
final class Log {
  static final Logger LOG = System.getLogger("io.quorum.client");

  private Log() {}
}
