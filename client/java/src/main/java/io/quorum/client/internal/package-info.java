/**
 * The implementation. Any release may change this package, including its public classes.
 *
 * <p>Each client has one {@code EventLoop} thread, which owns the connections, streams and timers,
 * and never runs user code. A class belongs to that thread unless its comment says otherwise. Times
 * are milliseconds of {@code Time.now()}. docs/client-contract.md has the rules.
 */
@NullMarked
package io.quorum.client.internal;

import org.jspecify.annotations.NullMarked;
