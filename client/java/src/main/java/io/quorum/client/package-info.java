/**
 * The Java client of Quorum. Begin with {@link io.quorum.client.QuorumClient}.
 *
 * <p>All objects are safe for use by several threads. A method that only waits, such as {@code
 * poll} or {@code await}, throws {@link java.lang.InterruptedException}. A method that calls the
 * cluster answers an interrupt with a {@link io.quorum.client.QuorumException}, which tells the
 * outcome, and keeps the thread's interrupt flag.
 *
 * <p>The library runs no user code on the threads of gRPC or of the heartbeats. It logs to the
 * {@link java.lang.System.Logger} {@code io.quorum.client}, and drops messages while 10,000 wait.
 *
 * <p>Later releases may add methods to the interfaces, so implement them only as test doubles. The
 * package {@code io.quorum.client.internal} may change in any release.
 */
@NullMarked
package io.quorum.client;

import org.jspecify.annotations.NullMarked;
